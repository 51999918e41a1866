# A cluster of three Grove servers. README.md says how to install it.

# Programs connect to grove:2181, or with TLS to grove:2281. Only servers that serve clients are behind this address.
apiVersion: v1
kind: Service
metadata:
  name: grove
  labels: {app.kubernetes.io/name: grove}
spec:
  selector: {app.kubernetes.io/name: grove}
  ports:
    - {name: client, port: 2181}
    - {name: client-tls, port: 2281}
---
# The names of the single servers, such as grove-0.grove-servers. The servers need each other's names before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: grove-servers
  labels: {app.kubernetes.io/name: grove}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: grove}
  ports:
    - {name: client, port: 2181}
    - {name: client-tls, port: 2281}
    - {name: peer, port: 2888}
    - {name: admin, port: 9180}
---
# Two of three servers must run. Kubernetes moves the servers one after the other when it empties a machine.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: grove
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: grove}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: grove
data:
  koanf.yaml: |
    listen:
      zookeeper: 0.0.0.0:2181        # "off" leaves only the port with TLS
      zookeeper_tls: 0.0.0.0:2281
      peer: 0.0.0.0:2888
      admin: 0.0.0.0:9180
    cluster:
      members:
        - grove-0=grove-0.grove-servers:2888
        - grove-1=grove-1.grove-servers:2888
        - grove-2=grove-2.grove-servers:2888
    tls:
      certificate: /etc/grove-tls/tls.crt
      key: /etc/grove-tls/tls.key
      peer_certificate: /etc/grove-tls/tls.crt
      peer_key: /etc/grove-tls/tls.key
      peer_ca: /etc/grove-tls/ca.crt
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: grove
  labels: {app.kubernetes.io/name: grove}
spec:
  serviceName: grove-servers
  replicas: 3
  # A new cluster begins when all its servers run, and none of them is ready before.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: grove}
  template:
    metadata:
      labels: {app.kubernetes.io/name: grove}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9180"
    spec:
      # A leader that stops hands over to another server and closes its clients' connections.
      terminationGracePeriodSeconds: 40
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: grove}
      containers:
        - name: grove
          image: grove:VERSION
          args: [serve, --config, /etc/grove/koanf.yaml]
          env:
            - name: GROVE_NODE__ID
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          ports:
            - {name: client, containerPort: 2181}
            - {name: client-tls, containerPort: 2281}
            - {name: peer, containerPort: 2888}
            - {name: admin, containerPort: 9180}
          # A server answers only when it has loaded its data, which takes minutes for a large tree. It has up to 30 minutes, and
          # the other probes begin afterwards.
          startupProbe:
            httpGet: {path: /healthz, port: admin}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 900
          # Ready: the server serves clients, and counts for the majority, so that Kubernetes can stop the next one. Alive: its
          # process answers, also when it has no leader.
          readinessProbe:
            httpGet: {path: "/readyz?vote", port: admin}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: 500m, memory: 512Mi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/grove}
            - {name: config, mountPath: /etc/grove, readOnly: true}
            - {name: tls, mountPath: /etc/grove-tls, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: config
          configMap: {name: grove}
        - name: tls
          secret: {secretName: grove-tls, defaultMode: 0440}
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
