# shellcheck shell=bash
# A kube-apiserver that knows all members. ConfigMaps bypass its watch cache, so their pages and watches come from the store;
# Secrets go through the cache.
# shellcheck source=.ci/etcd.d/cluster.sh
. .ci/etcd.d/cluster.sh

patience=240
port=$(spare_port 0) token=$(openssl rand -hex 16)
apiserver='' # its process
[ -n "${kube_store+set}" ] || kube_store=(--etcd-servers "$(joined http:// "${endpoints[@]}")")
openssl ecparam -name prime256v1 -genkey -noout -out "$work/key"
openssl req -x509 -key "$work/key" -subj /CN=judge -addext subjectAltName=IP:127.0.0.1 -days 1 -out "$work/certificate"
echo "$token,admin,1,system:masters" >"$work/tokens"
cat >"$work/config" <<YAML
{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
 clusters: [{name: c, cluster: {server: "https://127.0.0.1:$port", certificate-authority: "$work/certificate"}}],
 users: [{name: u, user: {token: "$token"}}]}
YAML
kubectl=(kubectl --kubeconfig "$work/config" --cache-dir "$work/cache")
k() { "${kubectl[@]}" --request-timeout "${patience}s" "$@"; }
raw() { k get --raw "$1"; }
api() { http --cacert "$work/certificate" -H "Authorization: Bearer $token" "https://127.0.0.1:$port$1" "${@:2}"; }
create() { k create --validate=false -f -; }
version() { raw "$1" | jq -r .metadata.resourceVersion; }

# object KIND NAMESPACE NAME VALUE: prints an object. The value is a label, so that all kinds look alike.
object() { echo "{\"apiVersion\":\"v1\",\"kind\":\"$1\",\"metadata\":{\"namespace\":\"$2\",\"name\":\"$3\",\"labels\":{\"v\":\"$4\"}}}"; }

# events FILE: prints those of a watch, each as TYPE:NAME:VALUE.
events() {
  jq -rs 'map(select(.type != "BOOKMARK") | "\(.type):\(.object.metadata.name // .object.code):\(.object.metadata.labels.v)") | join(" ")' "$1"
}

# metric PATTERN: prints the sum of the series that match.
metric() { api /metrics | awk -v pattern="^$1" '$0 ~ pattern { sum += $NF } END { print sum + 0 }'; }

is_ready_or_gone() { ! kill -0 "$apiserver" || api /readyz --fail; }

# start_apiserver FLAG...
start_apiserver() {
  spawn apiserver.log kube-apiserver "${kube_store[@]}" --bind-address 127.0.0.1 \
    --advertise-address 127.0.0.1 --secure-port "$port" --endpoint-reconciler-type none --cert-dir "$work" \
    --tls-cert-file "$work/certificate" --tls-private-key-file "$work/key" --service-account-key-file "$work/key" \
    --service-account-signing-key-file "$work/key" --service-account-issuer https://127.0.0.1 --token-auth-file "$work/tokens" \
    --authorization-mode RBAC --service-cluster-ip-range 10.96.0.0/24 --disable-admission-plugins ServiceAccount \
    --watch-cache-sizes 'configmaps#0' --event-ttl 10s "$@"
  apiserver=$last
  eventually is_ready_or_gone
  kill -0 "$apiserver"
}

start_cluster

check 'kube-apiserver becomes ready'
start_apiserver --etcd-compaction-interval 0

check 'namespaces are created'
for name in a a-b many; do object Namespace '' "$name" 1; done | create
