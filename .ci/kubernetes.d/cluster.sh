# shellcheck shell=bash
# A Kubernetes cluster in the judge's own network, mount and process namespaces. The judge works in the namespace shop, which
# enforces the restricted Pod Security Standard. A server of Grove stores the objects of the API server.
# shellcheck source=.ci/etcd.d/judge.sh
. .ci/etcd.d/judge.sh

[ "$$" = 1 ] || { echo 'run this judge with .ci/kubernetes'; exit 1; }
patience=300 gateway=10.244.0.1
cluster=grove # the name of the StatefulSet with which the functions below work
export HOME=$work KUBECONFIG=$work/kubeconfig PATH=$work/bin:$PATH

# start_kubernetes NAME=ARCHIVE...: starts the cluster with these images. The first one must be of this version.
start_kubernetes() {
  mount -t tmpfs none /run/netns
  ip link set lo up
  ip link add pods address 02:00:00:00:00:01 type bridge
  ip addr add $gateway/16 dev pods
  ip link set pods up
  echo '127.0.0.1 localhost' >"$work/hosts"
  mount --bind "$work/hosts" /etc/hosts

  openssl ecparam -name prime256v1 -genkey -noout -out "$work/key"
  openssl req -x509 -key "$work/key" -subj /CN=judge -addext subjectAltName=IP:$gateway,DNS:kubernetes.default.svc -days 1 -out "$work/ca.crt"
  openssl rand -hex 16 >"$work/token"
  echo "$(<"$work/token"),admin,1,system:masters" >"$work/tokens"
  install -m 600 /dev/stdin "$KUBECONFIG" <<YAML
{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c, user: u, namespace: shop}}],
 clusters: [{name: c, cluster: {server: "https://$gateway", certificate-authority: "$work/ca.crt"}}],
 users: [{name: u, user: {token: "$(<"$work/token")"}}]}
YAML
  spawn kubelet.log pods "$work" "$@"
  eventually grep -q 'connection refused' "$work/kubelet.log" # it has unpacked the images
  mkdir "$work/bin"
  ln -s "$work/image-0/usr/bin/grove" "$work/bin"
  spawn store.out env -C "$work" grove serve --data.dir store --etcd.listen 127.0.0.1:2379 --listen.http off --nats.enabled=false
  spawn apiserver.out kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address $gateway --advertise-address $gateway \
    --secure-port 443 --endpoint-reconciler-type none --cert-dir "$work" --tls-cert-file "$work/ca.crt" --tls-private-key-file "$work/key" \
    --service-account-key-file "$work/key" --service-account-signing-key-file "$work/key" --service-account-issuer https://$gateway \
    --token-auth-file "$work/tokens" --authorization-mode RBAC --service-cluster-ip-range 10.96.0.0/24
  eventually kubectl get --raw /readyz
  local controllers=statefulset,job,cronjob,ttl-after-finished,endpointslice,disruption,garbagecollector,serviceaccount
  spawn controllers.out kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 \
    --root-ca-file "$work/ca.crt" --controllers $controllers,root-ca-cert-publisher,pvc-protection
  kubectl create -f - <<YAML
{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node"}}
{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}
YAML
  eventually kubectl get configmap kube-root-ca.crt
}

before_the_end() {
  [ ! -e "$work/failures" ] || { kubectl --request-timeout 10s get pods,jobs,pvc; tail -n 25 "$work"/pods/*/log | cut -c 1-400; } >&3 2>&1
}

# secret NAME KEY prints a value of a secret.
secret() { kubectl get secret "$1" -o json | jq -r ".data[\"$2\"] | @base64d"; }

# in_pod POD COMMAND...: does what 'kubectl exec' does.
in_pod() { "$work/pods/$1/exec" "${@:2}"; }

# client ARGUMENT...: runs grove with the name of the service, and TLS.
client() { grove --server "$cluster.shop.svc:2281" --tls-ca "$work/grove-ca.crt" --retry --timeout ${patience}s "$@"; }

rollout() { kubectl rollout status "statefulset/$cluster" --timeout "$((2 * patience))s"; }
pod_ids() { kubectl get pods -l "app.kubernetes.io/name=$cluster" -o 'jsonpath={.items[*].metadata.uid}'; }
count_pods() { pod_ids | wc -w; }
voters() { client get /zookeeper/config | sed -n "s/^server\.\([0-9]*\)=$cluster-\1\.$cluster-servers:.*:participant.*/\1/p" | xargs; }

# has_members COUNT: waits until so many pods are ready, and exactly they vote.
has_members() {
  rollout
  eventually prints "$1" count_pods
  eventually prints "$(seq -s ' ' 0 $(($1 - 1)))" voters
}

# run_job NAME: starts a job from the CronJob, and waits for its success.
run_job() {
  kubectl create job "$1" --from "cronjob/$cluster-backup"
  kubectl wait "job/$1" --for condition=complete --timeout ${patience}s
}

owner() { client ls /worker | grep .; }

# keep_writing creates nodes until the file stop exists, and lists those that were acknowledged.
keep_writing() {
  for ((i = 0; ; i++)); do
    [ ! -e "$work/stop" ] || return 0
    if client --timeout 10s create "/written/$i" >/dev/null; then echo "$i" >>"$work/written"; fi
    sleep 1
  done
}

# start_clients starts one client that holds a lock, and another that writes.
start_clients() {
  eventually client create -p /written/first
  spawn session.log grove --server "$cluster.shop.svc:2281" --tls-ca "$work/grove-ca.crt" --retry --timeout ${patience}s \
    lock --session-timeout 30s /worker -- sleep infinity
  holder=$last
  eventually owner
  session=$(owner)
  spawn writer.out keep_writing
  writer=$last
}

# nothing_is_lost succeeds if the first client has its session, the cluster has all acknowledged writes, and no pod has failed.
nothing_is_lost() {
  kill -0 "$holder"
  eventually prints "$session" owner
  eventually cp "$work/written" "$work/acknowledged"
  eventually has_acknowledged
  lacks FAULT "$work/kubelet.log"
}
has_acknowledged() { client ls /written >"$work/stored" && is "$(comm -13 <(sort "$work/stored") <(sort "$work/acknowledged"))" ''; }

stop_clients() {
  touch "$work/stop"
  wait "$writer"
  end TERM "$holder"
}
