# With false, the chart makes no objects. An application's chart can name this value in the condition of its dependency.
enabled: true

# All objects are named after the cluster. Below, that name is NAME. It is that of the release, and in a dependency RELEASE-grove
# or RELEASE-ALIAS. Choose it before you install: another name makes another, empty cluster.
# The old volumes and Secrets stay, and the old name brings them back. NAME has at most 40 characters.
nameOverride: ""      # NAME becomes RELEASE-THIS
fullnameOverride: ""  # NAME becomes this

# An application's chart shares these with its dependencies:
#   imageRegistry: registry.example.com  replaces the registry of image, or precedes an image without one
#   imagePullSecrets: [registry]         adds to imagePullSecrets; [{name: registry}] works too
#   storageClass: fast                   is for new volumes whose class below is empty; "-" means no class.
#                                        defaultStorageClass works too
global: {}

# The image in your registry: 'grove manual install' says how to build it.
image: grove:VERSION
imagePullSecrets: []  # as in a pod: [{name: registry}]
imagePullPolicy: ""   # also for the images of frontends and rulesJob

# TLS and a login at every port, and nodes and etcd keys that are private until you grant them. It closes port 2181.
# Only /healthz, /readyz and /metrics at the admin port need no login.
#   null   secures a new cluster, and keeps a secured cluster so. At an open cluster, the upgrade stops until you choose
#   true   also secures an open cluster: first follow the steps in README.md
#   false  lets any pod read and write, as far as the ACLs allow. It changes no ACL
# Unless it is false, 'kubectl exec NAME-0 -- grove' logs in as super, but 'grove nats' needs --user @/etc/grove-admin/login.
# For client certificates, mount a second CA with extraVolumes, and set config.tls to {client_ca: FILE, client_auth: want}.
secure: null

# A NetworkPolicy admits to the members only each other, the chart's jobs, and the peers in these lists. Examples of peers:
#   {podSelector: {}}                                                        all pods of this namespace
#   {namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: shop}}}  all pods of the namespace shop
#   {ipBlock: {cidr: 192.0.2.0/24}}                                          clients behind a load balancer
# An empty list admits no peer. The policy does not restrict outgoing connections, and needs a network plugin that enforces policies.
networkPolicy:
  enabled: false
  clients: []     # for the ports of the service NAME
  monitoring: []  # for the admin port, 9180: Prometheus, and pods that run 'grove doctor' or 'grove validator status'

# Members: 1, 3 or 5. Three survive the failure of one, and five that of two.
replicas: 3

# The volume of each member. An empty class is the default class. The class cannot change later; README.md shows how to raise the size.
storage: {size: 10Gi, class: ""}

# The server reads limits.memory from its cgroup: 'grove manual limits' says how much data fits.
resources:
  requests: {cpu: 500m, memory: 512Mi}
  limits: {memory: 2Gi}

# For all pods, as in Kubernetes. The members are spread over machines and zones where that is possible.
nodeSelector: {}
tolerations: []
priorityClassName: ""
podLabels: {}
commonLabels: {}  # also for all other objects of the chart, but not for selectors or the members' volumes
# On OpenShift, which chooses the ids itself, set this to null. Elsewhere the pods need fsGroup to read their secrets.
podSecurityContext: {runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532}
# For the members alone.
affinity: {}
podAnnotations: {}
# More containers, as in a pod. They can mount extraVolumes. While a sidecar is not ready, its member is out of the service.
initContainers: []
sidecars: []
# Each takes initialDelaySeconds, periodSeconds, timeoutSeconds, failureThreshold and successThreshold.
startupProbe: {}
readinessProbe: {}
livenessProbe: {}
# A member is ready only after each of its frontends has started. Set this to false if a frontend never starts on some members.
waitForFrontends: true

# For the members, and for the jobs that save, restore and rescue. This example encrypts the data and the backups:
#   extraEnv: [{name: GROVE_DATA__KEY_FILE, value: /etc/grove-key/data.key}]
#   extraVolumes: [{name: key, secret: {secretName: grove-key, defaultMode: 0440}}]
#   extraVolumeMounts: [{name: key, mountPath: /etc/grove-key}]
# Those jobs also get config.data.key_file and key_command. They run that command with a shell, which you must add to the image.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# The service NAME. NodePort and LoadBalancer open its ports outside Kubernetes.
# Clients outside also need tls.extraNames, config.nats.advertise and config.etcd.advertise. Choose tls.extraNames before you install.
# extraPorts are TCP ports of the pods, such as those of sidecars: [{name: proxy, port: 8080}]
service: {type: ClusterIP, annotations: {}, loadBalancerSourceRanges: [], extraPorts: []}

# The ports of that service. ZooKeeper's clients always have 2281 with TLS, and with plaintext also 2181 if secure is false.
# Only with secure: false can the other ports do without TLS.
zookeeper: {plaintext: true}
etcd: {enabled: true, tls: true}  # 2379
nats: {enabled: true, tls: true}  # 4222
http: {enabled: true, tls: true}  # 4768: the console and the API

# A job makes the secret NAME-tls, unless it exists or one of the first two keys is set. Every certificate of its authority
# can act as a member, so use that authority for nothing else.
tls:
  # A Secret with ca.crt, tls.crt and tls.key. The certificate needs the usages of a server and a client, the names NAME and
  # NAME-0.NAME-servers to NAME-4.NAME-servers, and the same names with .NAMESPACE.svc. The members read renewed files by themselves.
  existingSecret: ""
  # An issuer of cert-manager, which must fill in ca.crt: {name: grove-authority, kind: Issuer}
  issuerRef: {}
  # More host names or IPv4 addresses of the servers. cert-manager follows a change, but the job never changes its certificate.
  # So 'helm upgrade' refuses a new name; 'helm template' and Argo CD cannot check that. To add or remove a name, delete the Secret
  # NAME-tls, and upgrade. That also replaces the CA: new connections fail until the client has the new ca.crt.
  extraNames: []
clusterDomain: cluster.local

# The job also makes the secret NAME-admin. Its key login has USER:PASSWORD of the first administrator.
admin: {existingSecret: ""}

# For 'helm template | kubectl apply': the seconds after which Kubernetes deletes that job, and the job of the rules, when they have
# finished. Each manifest then has a new job for the rules. With Helm or Argo CD, leave it at 0.
secretsJobTTL: 0

# More keys of koanf.yaml, in nested form. They override those of the chart. Example: {zookeeper: {max_frame: 10MiB}}
# Here and in rules, quote the words on, off, yes, no, y and n: Helm turns them into true and false, also as keys.
config: {}
# Before an upgrade, a job checks config and extraEnv with the new image: true, false, or auto: unless a pull secret is missing.
# Argo CD cannot look for secrets. If you use it with imagePullSecrets, set this to true once they exist.
configCheck: auto
# Gives each version of the settings its own ConfigMap, NAME-config-HASH, so that a container that restarts during a rollout keeps its
# settings. secure and frontends always turn it on. Otherwise, with auto or false, all pods read NAME-config.
versionedConfig: auto

# The files of a folder for 'grove validator apply', each as text or as YAML. After every install and upgrade, the cluster has
# exactly these rules, besides those of spaces. So {} removes all, and null leaves them alone. Example:
#   config.rule.yaml: {paths: [/config/*], builtin: typed}
# The files can have 1 MiB in total. Helm also stores them twice, compressed, in a Secret of 1 MiB.
rules: null
# The job that applies the rules. Modules and other binary files come from its image or its volumes, as README.md shows.
# The job downloads a module with an address at every installation, upgrade and rollback; global.imageRegistry does not apply.
# For a private CA, mount its certificate, and set SSL_CERT_DIR. This example logs in with the pull secret registry:
#   env: [{name: DOCKER_CONFIG, value: /docker}]
#   volumes: [{name: docker, secret: {secretName: registry, items: [{key: .dockerconfigjson, path: config.json}]}}]
#   volumeMounts: [{name: docker, mountPath: /docker}]
rulesJob: {image: "", env: [], volumes: [], volumeMounts: []}

# Frontends for other protocols. Each entry has these keys:
#   name     also names the port, so it has at most 15 lowercase letters, digits and dashes
#   image    global.imageRegistry, imagePullSecrets and imagePullPolicy apply to it
#   command  the absolute path of a static binary that all users can read. An init container copies this file alone
#   port     optional, from 1024. The member opens the port, and the services get it
#   tls      true serves the members' certificate, for a frontend in Go. secure turns it on
#   args, config, env, grant, sha256 and trusted are as in 'grove manual frontend-reference'
# A frontend shares the member's memory limit. If it needs an interpreter or libraries, add them to Grove's image, and use
# config.frontends and service.extraPorts instead. secure adds no TLS to those ports. Example:
#   - {name: redis, image: registry.example.com/grove-redis:1, command: /redis, port: 6379, grant: ["read:/**", "write:/**"]}
frontends: []

# Both need the Prometheus Operator. labels are those by which your Prometheus selects such objects.
# Without the operator, the Prometheus of a secured cluster must honor the annotation prometheus.io/scheme. Its tls_config needs ca.crt and
# server_name: NAME, because the certificate has no pod addresses.
monitoring: {serviceMonitor: false, alerts: false, labels: {}}

# A CronJob saves backups on the volume NAME-backups, or on existingClaim, and keeps the newest ones of each cluster.
# It never deletes the backups of an earlier cluster, so leave room for them after a restore. Copy the volume to a safe place.
backup:
  enabled: true
  schedule: "0 3 * * *"
  keep: 14        # nightly backups, or base backups of the continuous backup
  keepFor: ""     # also keeps all backups of this period, in hours: 336h
  recipients: []  # encrypts the backups for these public keys from 'grove key new --identity'
  storage: {size: 20Gi, class: ""}
  existingClaim: ""
  # With nightly, continuous or both, the backups go to a bucket, and need no volume.
  # After you change the credentials, run 'kubectl rollout restart deployment/NAME-backup'. After you remove continuous, end its
  # alert with 'grove backup forget continuous'.
  bucket:
    nightly: ""            # s3://BUCKET/PREFIX for the CronJob
    continuous: ""         # another prefix, to which a pod uploads the changes about once a second
    endpoint: ""           # https://HOST[:PORT]; empty for Amazon S3
    region: ""
    credentialsSecret: ""  # a Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
    serviceAccount: ""     # or your service account with an IAM role
    caSecret: ""           # a Secret with ca.crt, if the store has a private CA
    # Other AWS_* variables go into extraEnv.

# A backup to restore in place of starting the members: the name of a file on that volume, or s3://… for an object, or for the
# newest backup of a prefix. README.md has the steps. To rehearse while the old cluster runs, install in another namespace,
# with backup.enabled: false, and without config.nats.url and the frontends that reach production.
restore: ""
# With restore from a continuous backup: an earlier moment, such as "2026-01-31T12:00:00Z" or "0x68a72033c9c06".
restoreUntil: ""
# With restore: the ID of a cluster, if the prefix has several. The log of the job lists the IDs.
restoreCluster: ""
# For restore: a Secret whose key identity has the private key for backup.recipients.
restoreIdentitySecret: ""
# With restore: passes --clear-text, which lets members without a key store the data of an encrypted backup or cluster.
restoreClearText: false
# With restore: clients may renew the leases of the backup. That is safe only if it has every write.
restoreKeepLeases: false
# With restore: a zxid of the old cluster to continue above, such as "0x68a72033c9c06", if its zxids were ahead of the clock.
restoreAbove: ""

# The remaining values are for 'helm template', after a majority of the volumes is lost. README.md has the steps.
survivor:
  inspect: ""     # a stopped member, whose last log entry a job prints
  rescue: ""      # a stopped member, which a job makes a new cluster that retires the old members
  stopped: []     # the other members, when you know that their pods no longer run
  salvage: false  # lets the rescue drop the writes after damage in the log
  retired: false  # lets the rescue accept a member of a retired cluster, to undo a mistaken rescue
