# With false, the chart makes no objects. An application's chart can name this value in the condition of its dependency.
enabled: true

# All objects are named after the cluster. Below, that name is NAME. It is that of the release, and in a dependency RELEASE-grove
# or RELEASE-ALIAS. Choose it before you install: another name makes another, empty cluster.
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

# TLS and a login at every port, a root that only administrators can change, and private etcd keys. It closes port 2181.
# Set it for every new cluster. For an existing cluster, follow the steps in README.md.
secure: false

# A NetworkPolicy admits to the members only each other, the chart's jobs, and the peers in these lists. Examples of peers:
#   {podSelector: {}}                                                        all pods of this namespace
#   {namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: shop}}}  all pods of the namespace shop
networkPolicy:
  enabled: false
  clients: []     # for the ports of the service NAME
  monitoring: []  # for the admin port, 9180

# Members: 1, 3 or 5. Three survive the failure of one, and five that of two.
replicas: 3

# The volume of each member. Kubernetes refuses to change these later. An empty class is the default one.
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

# The service NAME. NodePort and LoadBalancer open its ports outside Kubernetes: set secure first.
# extraPorts are TCP ports of the pods, such as those of sidecars: [{name: proxy, port: 8080}]
service: {type: ClusterIP, annotations: {}, loadBalancerSourceRanges: [], extraPorts: []}

# The ports of that service. ZooKeeper's clients always have 2281 with TLS, and with plaintext also 2181, unless secure is set.
zookeeper: {plaintext: true}
etcd: {enabled: true, tls: true}  # 2379
nats: {enabled: true, tls: true}  # 4222
http: {enabled: true, tls: true}  # 4768: the console and the API

# A job makes the secret NAME-tls, unless it exists or one of the first two keys is set. Every certificate of its authority
# can act as a member, so use that authority for nothing else.
tls:
  existingSecret: ""  # with ca.crt, tls.crt and tls.key, for the names in README.md
  issuerRef: {}       # of cert-manager, which must fill in ca.crt: {name: grove-authority, kind: Issuer}
  extraNames: []      # more host names or IPv4 addresses of the servers. The job changes no secret that exists
clusterDomain: cluster.local

# The job also makes the secret NAME-admin. Its key login has USER:PASSWORD of the first administrator.
admin: {existingSecret: ""}

# Seconds after which Kubernetes deletes that job. With Helm leave it at 0, for never.
secretsJobTTL: 0

# More keys of koanf.yaml, in nested form. They override those of the chart. Example: {zookeeper: {max_frame: 10MiB}}
# Here and in rules, quote the words on, off, yes, no, y and n: Helm turns them into true and false, also as keys.
config: {}
# Before an upgrade, a job checks config and extraEnv with the new image: true, false, or auto: unless a pull secret is missing.
# Argo CD cannot look for secrets. If you use it with imagePullSecrets, set this to true once they exist.
configCheck: auto
# Gives each version of the settings its own ConfigMap, NAME-config-HASH, so that a container that restarts during a rollout keeps its
# settings. secure and frontends turn it on. Otherwise all pods read NAME-config.
versionedConfig: false

# The files of a folder for 'grove validator apply', each as text or as YAML. After every install and upgrade, the cluster has
# exactly these rules, besides those of spaces. So {} removes all, and null leaves them alone. Example:
#   config.rule.yaml: {paths: [/config/*], builtin: typed}
rules: null
# The job that applies the rules. Modules and other binary files come from its image or its volumes, as README.md shows.
rulesJob: {image: "", env: [], volumes: [], volumeMounts: []}

# Frontends for other protocols. command is a static binary in the image, and the services get the port. Example:
#   - {name: redis, image: registry.example.com/grove-redis:1, command: /redis, port: 6379, grant: ["read:/**", "write:/**"]}
frontends: []

# Both need the Prometheus Operator. labels are those by which your Prometheus selects such objects.
monitoring: {serviceMonitor: false, alerts: false, labels: {}}

# A CronJob saves backups on the volume NAME-backups, or on existingClaim, and keeps the newest ones of each cluster.
backup:
  enabled: true
  schedule: "0 3 * * *"
  keep: 14        # nightly backups, or base backups of the continuous backup
  keepFor: ""     # also keeps all backups of this period, in hours: 336h
  recipients: []  # encrypts the backups for these public keys from 'grove key new --identity'
  storage: {size: 20Gi, class: ""}
  existingClaim: ""
  # With nightly, continuous or both, the backups go to a bucket, and need no volume.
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
# newest backup of a prefix. README.md has the steps.
restore: ""
# With restore from a continuous backup: an earlier moment, such as "2026-01-31T12:00:00Z" or "0x68a72033c9c06".
restoreUntil: ""
# With restore: the ID of a cluster, if the prefix has several. The log of the job lists the IDs.
restoreCluster: ""
# For restore: a Secret whose key identity has the private key for backup.recipients.
restoreIdentitySecret: ""
# With restore: clients may renew the leases of the backup. That is safe only if it has every write.
restoreKeepLeases: false
# With restore: a zxid of the old cluster to continue above, such as "0x68a72033c9c06", if its zxids were ahead of the clock.
restoreAbove: ""

# The remaining values are for 'helm template', after a majority of the volumes is lost. README.md has the steps.
survivor:
  inspect: ""     # a stopped member, whose last log entry a job prints
  rescue: ""      # a stopped member, which a job makes a new cluster that retires the old members
  salvage: false  # lets the rescue drop the writes after damage in the log
  retired: false  # lets the rescue accept a member of a retired cluster, to undo a mistaken rescue
# A stopped member, whose data a job only saves on the volume of the backups.
rescue: ""
