# shellcheck shell=bash
# shellcheck disable=SC2154 # judge.sh and cluster.sh set the variables
# Clients run in the pod "client", because the addresses and the DNS of a cluster are not reachable from outside.

client_flags=() # additional flags of the function client, such as a login

# run_pod NAME IMAGE COMMAND...: starts a pod with the label run=NAME, and waits until it runs. Its /tmp and $work are writable.
# With claim=NAME in the environment, that volume is at /volume.
run_pod() {
  jq -n --arg name "$1" --arg image "$2" --arg work "$work" --arg claim "${claim-}" \
    --argjson command "$(for word in "${@:3}"; do jq -n --arg word "$word" '$word'; done | jq -s .)" \
    -f .ci/kubernetes.d/pod.jq | kubectl create -f -
  kubectl wait "pod/$1" --for condition=ready --timeout "${patience}s"
}

# start_client_pod [PROGRAM...]: sets client_image, which has grove, a shell and these programs.
start_client_pod() {
  add_programs "$work/client" bash sh cat cp curl env find ls mkdir rm sleep tee timeout touch "$@"
  client_image=$(make_image client "$work/client" "$IMAGE")
  run_pod client "$client_image" sleep 7200
}

# share FILE: copies a file of $work to the same path in the pod.
# shellcheck disable=SC2094 # tee writes in the pod
share() { kubectl exec --stdin client -- tee "$1" <"$1" >/dev/null; }

# trust [SECRET]: makes the clients trust the certificate authority of the cluster.
# shellcheck disable=SC2120 # most scripts use the default
trust() {
  eventually kubectl get secret "${1:-$cluster-tls}"
  secret "${1:-$cluster-tls}" ca.crt >"$work/grove-ca.crt"
  share "$work/grove-ca.crt"
}

grove() { in_pod client grove "$@"; }
http() { in_pod client curl --silent --show-error --connect-timeout 10 --max-time "$patience" "$@"; }
https() { http --fail --cacert "$work/grove-ca.crt" "$@"; }

# with_client COMMAND...: runs the command in the pod, with the command line of a client as further arguments.
with_client() {
  in_pod client "$@" grove --server "$cluster.$namespace.svc:2281" --tls-ca "$work/grove-ca.crt" --retry "${client_flags[@]}"
}

# client ARGUMENT...: runs grove with the name of the service, and TLS.
client() {
  grove --server "$cluster.$namespace.svc:2281" --tls-ca "$work/grove-ca.crt" --retry --timeout "${patience}s" "${client_flags[@]}" "$@"
}

owner() { client ls /worker | grep .; }

# keep_writing creates nodes until the file /tmp/stop exists in the pod, and lists those that were acknowledged.
keep_writing() {
  # shellcheck disable=SC2016 # the shell in the pod expands it
  with_client bash -c 'for ((i = 0; ; i++)); do
    [ ! -e /tmp/stop ] || exit 0
    if "$@" --timeout 10s create "/written/$i" >/dev/null; then echo "$i"; fi
    sleep 1
  done' writer >"$work/written"
}

# start_clients starts one client that holds a lock, and another that writes.
start_clients() {
  in_pod client rm -f /tmp/stop
  eventually client create -p /written/first
  spawn session.log client lock --session-timeout 30s /worker -- sh -c 'until [ -e /tmp/stop ]; do sleep 1; done'
  holder=$last
  eventually owner
  session=$(owner)
  spawn writer.log keep_writing
  writer=$last
  eventually test -s "$work/written"
}

# nothing_is_lost succeeds if the first client has its lock, the cluster has all acknowledged writes and accepts more, and no pod
# has failed.
nothing_is_lost() {
  kill -0 "$holder"
  eventually prints "$session" owner
  cp "$work/written" "$work/acknowledged"
  eventually has_acknowledged
  eventually fails EOF cmp "$work/written" "$work/acknowledged"
  no_pod_has_failed
}
has_acknowledged() { client ls /written >"$work/stored" && is "$(comm -13 <(sort "$work/stored") <(sort "$work/acknowledged"))" ''; }

# stop_clients fails if the first client has lost its lock at any time.
stop_clients() {
  in_pod client touch /tmp/stop
  wait "$writer"
  wait "$holder"
}
