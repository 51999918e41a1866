# shellcheck shell=bash
# shellcheck disable=SC2154 # init sets state and address
# Writes the configuration of the node's programs to the current directory.

# All programs share one certificate and one token.
write_credentials() {
  local token
  openssl ecparam -name prime256v1 -genkey -noout -out key
  openssl req -x509 -key key -subj /CN=node -days 7 -out ca.crt \
    -addext "subjectAltName=IP:$address,IP:10.96.0.1,DNS:kubernetes.default.svc,DNS:kubernetes.default.svc.cluster.local"
  token=$(openssl rand -hex 16)
  echo "$token,admin,1,system:masters" >tokens
  install -m 600 /dev/stdin kubeconfig <<END
apiVersion: v1
kind: Config
current-context: node
contexts: [{name: node, context: {cluster: c, user: u}}]
clusters: [{name: c, cluster: {server: "https://$address:6443", certificate-authority: "$state/ca.crt"}}]
users: [{name: u, user: {token: "$token"}}]
END
}

# configure_containerd PAUSE_IMAGE
configure_containerd() {
  mkdir cni
  cat >cni/pods.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "pods", "isGateway": true, "hairpinMode": true,
  "ipam": {"type": "host-local", "subnet": "10.244.0.0/16", "routes": [{"dst": "0.0.0.0/0"}]}}]}
END
  cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "docker.io/library/$1"
  restrict_oom_score_adj = true # no pod is safer from the OOM killer than the caller
  disable_apparmor = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "$state/debian/usr/lib/cni"
    conf_dir = "$state/cni"
END
}

# The kubelet deletes no image, because it could not pull the image again.
configure_kubelet() {
  cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: false}, webhook: {enabled: false}, x509: {clientCAFile: $state/ca.crt}}
authorization: {mode: AlwaysAllow}
tlsCertFile: $state/ca.crt
tlsPrivateKeyFile: $state/key
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupDriver: cgroupfs
clusterDNS: [$address]
clusterDomain: cluster.local
resolvConf: ""
protectKernelDefaults: true
oomScoreAdj: $(</proc/self/oom_score_adj)
maxOpenFiles: $(ulimit -Hn)
failSwapOn: false
makeIPTablesUtilChains: false
volumePluginDir: /var/lib/volume-plugins
imageGCHighThresholdPercent: 100
evictionHard: {nodefs.available: "0%", imagefs.available: "0%"}
END
}

# CoreDNS caches answers for 30 seconds, as in a cluster from kubeadm, and forwards no query.
configure_dns() {
  cat >Corefile <<END
cluster.local in-addr.arpa {
  bind $address
  errors
  kubernetes cluster.local in-addr.arpa {
    kubeconfig $state/kubeconfig node
    ttl 30
  }
  cache 30
  loadbalance
}
. {
  bind $address
  template ANY ANY {
    rcode NXDOMAIN
  }
}
END
}

# make_volumes COUNT: creates directories, and prints a default storage class with a local volume for each directory.
# A volume is never reused, and its size is not enforced. A claim can ask for more, but nothing resizes its volume.
make_volumes() {
  local i
  cat <<END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
END
  for i in $(seq "$1"); do
    install -d -m 700 "/var/lib/volumes/$i/lost+found" # as on a new disk
    cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: volume-$i}
spec:
  storageClassName: local
  capacity: {storage: 100Gi}
  accessModes: [ReadWriteOnce]
  local: {path: /var/lib/volumes/$i}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
END
  done
}
