{{- if include "grove.isEnabled" . }}
{{- $name := include "grove.clusterName" . }}
{{- $config := include "grove.config" . }}
{{- $keys := .Values.config | default dict }}
{{- $host := print "$(POD_NAME)." $name "-servers" }}
# Kubernetes moves the servers one after the other when it empties machines.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "grove.metadata" (list . "member" "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "grove.selector" . }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "grove.metadata" (list . "member" "") | nindent 2 }}
spec:
  serviceName: {{ $name }}-servers
  replicas: {{ if .Values.restore }}0{{ else }}{{ .Values.replicas }}{{ end }}
  # A new cluster begins when all its servers run, and none of them is ready before.
  podManagementPolicy: Parallel
  # The service learns of a replaced server before the next one stops.
  minReadySeconds: 5
  selector:
    matchLabels: {{ include "grove.selector" . }}
  template:
    metadata:
      labels:
        {{- include "grove.labelsOfPod" (list . "member") | nindent 8 }}
      annotations:
        {{- $annotations := dict "checksum/config" (sha256sum $config) "kubectl.kubernetes.io/default-container" "grove" }}
        {{- if not .Values.monitoring.serviceMonitor }}
          {{- $_ := merge $annotations (dict "prometheus.io/scrape" "true" "prometheus.io/port" "9180") }}
          {{- if include "grove.isSecure" . }}{{ $_ = set $annotations "prometheus.io/scheme" "https" }}{{ end }}
        {{- end }}
        {{- /* The check before the next upgrade must tell these mounts from those that a webhook or a patch adds. */}}
        {{- with .Values.extraVolumeMounts }}{{ $_ := set $annotations "grove/extra-volume-mounts" (toJson .) }}{{ end }}
        {{- mergeOverwrite $annotations (.Values.podAnnotations | default dict) | toYaml | nindent 8 }}
    spec:
      serviceAccountName: {{ quote $name }}
      automountServiceAccountToken: true
      # A server that stops waits until surplus members are removed, hands over if it leads, and closes its connections.
      terminationGracePeriodSeconds: 60
      {{- include "grove.pod" . | nindent 6 }}
      {{- with .Values.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      topologySpreadConstraints:
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - maxSkew: 1
          topologyKey: {{ . }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ include "grove.selector" $ }}
        {{- end }}
      {{- with print (include "grove.frontendCopiers" .) (include "grove.extraContainers" .Values.initContainers) }}
      initContainers:
        {{- trim . | nindent 8 }}
      {{- end }}
      containers:
        - name: grove
          {{- include "grove.container" . | nindent 10 }}
          args: [serve, --config, /etc/grove/koanf.yaml]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: GROVE_NODE__ID, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            {{- if not (hasKey ($keys.nats | default dict) "account_streams") }}
            - {name: GROVE_NATS__ACCOUNT_STREAMS, value: auto}
            {{- end }}
            {{- with include "grove.advertisedNATS" . }}
            - {name: GROVE_NATS__ADVERTISE, value: {{ quote . }}}
            {{- end }}
            {{- if and .Values.etcd.enabled (not (dig "etcd" "advertise" "" $keys)) }}
            - name: GROVE_ETCD__ADVERTISE
              value: {{ ternary "https" "http" .Values.etcd.tls }}://{{ $host }}.$(POD_NAMESPACE).svc:2379
            {{- end }}
            {{- if and .Values.http.enabled (not .Values.http.tls) (not (dig "http" "hosts" "" $keys)) }}
            - name: GROVE_HTTP__HOSTS
              value: {{ include "grove.names" (list . $name "$(POD_NAMESPACE)") }},{{ include "grove.names" (list . $host "$(POD_NAMESPACE)") }}
                {{- range .Values.tls.extraNames }},{{ . }}{{ end }}
            {{- end }}
            {{- include "grove.items" (list (include "grove.secureEnv" . | fromYamlArray) 12) }}
            {{- include "grove.items" (list .Values.extraEnv 12) }}
          ports:
            {{- range include "grove.clientPorts" . | fromJsonArray }}
            - {name: {{ .name }}, containerPort: {{ .port }}}
            {{- end }}
            - {name: peer, containerPort: 2888}
            - {name: admin, containerPort: 9180}
          # A server answers only when it has loaded its data, which takes minutes for a large tree. It has up to 30 minutes, and
          # the other probes begin afterwards.
          startupProbe:
            httpGet: {path: /healthz, port: admin, scheme: {{ include "grove.adminScheme" . }}}
            {{- include "grove.probeTiming" (list .Values.startupProbe 2 2 900) | nindent 12 }}
          # Ready: the server serves clients, counts for the majority, and has started each frontend once, so that Kubernetes
          # can stop the next one. Alive: its process answers, also when it has no leader.
          readinessProbe:
            httpGet: {path: "/readyz?vote{{ if ne (toString .Values.waitForFrontends) "false" }}&frontends{{ end }}", port: admin, scheme: {{ include "grove.adminScheme" . }}}
            {{- include "grove.probeTiming" (list .Values.readinessProbe 5 3 3) | nindent 12 }}
          livenessProbe:
            httpGet: {path: /healthz, port: admin, scheme: {{ include "grove.adminScheme" . }}}
            {{- include "grove.probeTiming" (list .Values.livenessProbe 10 5 6) | nindent 12 }}
          resources:
            {{- .Values.resources | default dict | toYaml | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/grove}
            - {name: config, mountPath: /etc/grove, readOnly: true}
            - {name: tls, mountPath: /etc/grove-tls, readOnly: true}
            - {name: admin, mountPath: /etc/grove-admin, readOnly: true}
            - {name: super, mountPath: /etc/grove-super, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- if include "grove.hasFrontends" . }}
            - {name: var-tmp, mountPath: /var/tmp}
            {{- end }}
            {{- if .Values.frontends }}
            - {name: grove-frontends, mountPath: /grove-frontends, readOnly: true}
            {{- end }}
            {{- include "grove.items" (list .Values.extraVolumeMounts 12) }}
        {{- with .Values.sidecars }}
        {{- include "grove.extraContainers" . | trim | nindent 8 }}
        {{- end }}
      volumes:
        - {name: config, configMap: {name: {{ $name }}{{ include "grove.configSuffix" . }}}}
        - {name: tls, secret: {secretName: {{ include "grove.tlsSecret" . }}, defaultMode: 0440}}
        - {name: admin, secret: {secretName: {{ include "grove.adminSecret" . }}, defaultMode: 0440}}
        - {name: super, secret: {secretName: {{ $name }}-super, defaultMode: 0440}}
        - {name: tmp, emptyDir: {}}
        {{- if include "grove.hasFrontends" . }}
        - {name: var-tmp, emptyDir: {}}
        {{- end }}
        {{- if .Values.frontends }}
        - {name: grove-frontends, emptyDir: {}}
        {{- end }}
        {{- include "grove.items" (list .Values.extraVolumes 8) }}
  volumeClaimTemplates:
    - metadata:
        name: data
        {{- if include "grove.marksClaims" . }}
        # Kubernetes refuses to add this annotation to an existing cluster, whose clients may have no login.
        annotations: {grove/secured-by-default: "true"}
        {{- end }}
      spec:
        {{- include "grove.claim" (list . .Values.storage "StatefulSet" $name) | nindent 8 }}
{{- end }}
