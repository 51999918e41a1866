# shellcheck shell=bash
# The start of every script that needs pods. The script works in a new namespace of the cluster that .ci/kubernetes provides. The
# namespace enforces the restricted Pod Security Standard, and is deleted at the end.
# shellcheck source=.ci/etcd.d/judge.sh
. .ci/etcd.d/judge.sh
# shellcheck source=.ci/kubernetes.d/images.sh
. .ci/kubernetes.d/images.sh
# shellcheck source=.ci/kubernetes.d/clients.sh
. .ci/kubernetes.d/clients.sh
shopt -s inherit_errexit

[ -n "${TEST_CONTEXT-}" ] || { echo 'run this script with .ci/kubernetes'; exit 1; }
patience=300 pause=1
cluster=grove # the name of the StatefulSet with which the functions work
namespace=''
export KUBECONFIG=$work/kubeconfig

# Values with which five members fit on a small node.
# shellcheck disable=SC2034 # the scripts read it
small=resources.requests.cpu=10m,resources.requests.memory=64Mi

# start_kubernetes [PROGRAM...]: creates the namespace, and the pod of the clients with these additional programs. It sets namespace,
# and image to the name of this version's image.
# shellcheck disable=SC2120 # most scripts need no additional program
start_kubernetes() {
  kubectl config view --kubeconfig "$TEST_KUBECONFIG" --context "$TEST_CONTEXT" --minify --flatten |
    install -m 600 /dev/stdin "$KUBECONFIG"
  namespace=$(kubectl create -o 'jsonpath={.metadata.name}' -f - <<YAML
apiVersion: v1
kind: Namespace
metadata: {generateName: test-${0##*/}-, labels: {pod-security.kubernetes.io/enforce: restricted}}
YAML
  )
  kubectl config set-context --current --namespace "$namespace"
  [ -e "$IMAGE" ] || build_grove . test "$IMAGE"
  # shellcheck disable=SC2034 # the scripts read it
  image=$(load_image "$IMAGE")
  spawn pods.log kubectl get pods --watch -o "jsonpath={.metadata.name} {.metadata.ownerReferences[0].kind} \
restarts={.status.containerStatuses[*].restartCount} exit={.status.containerStatuses[*].state.terminated.exitCode}{'\n'}"
  pod_watch=$last
  eventually kubectl get serviceaccount/default configmap/kube-root-ca.crt
  start_client_pod "$@"
}

# adopt_namespace NAME: gives another namespace the labels of the script's namespace, and lets Kubernetes delete both together.
adopt_namespace() {
  kubectl patch namespace "$1" -p "$(kubectl get namespace "$namespace" -o json | jq '{metadata: (.metadata |
    {labels: (.labels | del(.["kubernetes.io/metadata.name"])), ownerReferences: [{apiVersion: "v1", kind: "Namespace", name, uid}]})}')"
}

# blocks FILE HEADING LANGUAGE prints the code of a section, with the images of this test.
blocks() {
  sed -n "/^###* $2/,/^###* /p" "$1" | sed -n "/^ *\`\`\`$3\$/,/\`\`\`\$/{/\`\`\`/!p}" |
    sed "s|registry.example.com/grove:TAG|$image|; s|busybox|$client_image|" | grep .
}

describe_namespace() {
  local pod
  kubectl --request-timeout 20s get pods,jobs,pvc || return
  kubectl get events --field-selector type=Warning --sort-by .lastTimestamp | tail -n 15
  for pod in $(kubectl get pods -o name); do kubectl logs "$pod" --all-containers --prefix --tail 25; done
}

# shellcheck disable=SC2034 # status belongs to the caller, finish
before_the_end() {
  [ -n "$namespace" ] || return 0
  [ ! -e "$work/failures" ] || describe_namespace 2>&1 | cut -c 1-400 >&3
  if [ -n "${KEEP-}" ]; then
    echo "kept the namespace $namespace" >&3
  else
    kubectl delete namespace "$namespace" --timeout ${patience}s 2>&3 || status=1
  fi
}

# no_pod_has_failed succeeds if no container has restarted, and no member was killed at the end of its grace period.
no_pod_has_failed() { kill -0 "$pod_watch" && lacks 'restarts=[0 ]*[1-9]|StatefulSet.* exit=137' "$work/pods.log"; }

# secret NAME KEY prints a value of a secret.
secret() { kubectl get secret "$1" -o json | jq -r ".data[\"$2\"] | @base64d"; }

# in_pod POD COMMAND...
in_pod() { kubectl exec --quiet "$1" -- "${@:2}"; }

rollout() { kubectl rollout status "statefulset/$cluster" --timeout "$((2 * patience))s"; }
pod_ids() { kubectl get pods -l "app.kubernetes.io/name=$cluster" -o 'jsonpath={.items[*].metadata.uid}'; }
images() { kubectl get pods -l "app.kubernetes.io/name=$cluster" -o 'jsonpath={.items[*].spec.containers[0].image}'; }
count_pods() { pod_ids | wc -w; }
voters() { client get /zookeeper/config | sed -n "s/^server\.\([0-9]*\)=$cluster-\1\.$cluster-servers:.*:participant.*/\1/p" | xargs; }

# replace_pods NAME...: deletes those of the pods that exist, and waits until they are gone. kubectl's own wait never
# ends if it misses the moment between a pod and its successor of the same name.
replace_pods() {
  local id ids
  ids=$(kubectl get pods --ignore-not-found "$@" -o json | jq -r '(.items[]? // .).metadata.uid')
  kubectl delete pods --ignore-not-found --wait=false "$@"
  for id in $ids; do eventually pod_is_gone "$id"; done
}
pod_is_gone() { local ids && ids=$(pod_ids) && [[ $ids != *$1* ]]; }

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
