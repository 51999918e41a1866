# shellcheck shell=bash
# A kube-apiserver with a writer. Two clients have one watch each for the whole time, through the watch cache and past it.
# shellcheck source=.ci/etcd.d/kube.sh
. .ci/etcd.d/kube.sh

kinds=(ConfigMap Secret)
url() { echo "/api/v1/namespaces/many/${1,,}s"; }
initialisations() { metric apiserver_watch_cache_initializations_total; }

# add KIND N: creates an object. The status 409 means that an earlier attempt has done that.
add() {
  object "$1" many "n$2" 1 | api "$(url "$1")" -o /dev/null -w '%{http_code}' -H 'Content-Type: application/json' -d @- |
    grep -Ex '201|409'
}

# write creates objects, and stores their number in the file written, until the file stop exists.
write() {
  local kind n=0
  until [ -e "$work/stop" ]; do
    n=$((n + 1))
    for kind in "${kinds[@]}"; do
      until add "$kind" "$n"; do sleep 0.2; done
    done
    echo "$n" >>"$work/written"
    sleep 0.05
  done
}
written() { tail -n 1 "$work/written"; }

# has_seen KIND COUNT: succeeds if the watch begins with that many objects, each once and in order.
has_seen() { [[ "$(events "$work/$1") " = "$(seq -f 'ADDED:n%g:1' -s ' ' "$2") "* ]] || { tail -n 2 "$work/$1"; return 1; }; }
has_written() { [ "$(written)" -ge "$1" ]; }

watches_continue() {
  local kind count
  sleep 10 # a member that finds no leader ends the watches after six seconds
  count=$(($(written) + 10))
  eventually has_written "$count"
  prints "$initialised" initialisations
  for kind in "${kinds[@]}"; do
    kill -0 "${watchers[$kind]}"
    eventually has_seen "$kind" "$count"
  done
}

check 'both watches see the writes'
declare -A watchers
for kind in "${kinds[@]}"; do
  spawn "$kind" "${kubectl[@]}" get --raw "$(url "$kind")?watch=1&timeoutSeconds=3600&resourceVersion=$(version "$(url "$kind")")"
  watchers[$kind]=$last
done
echo 0 >"$work/written"
spawn writer write
writer=$last
sleep 10 # the last caches start after the server is ready
initialised=$(initialisations)
[ "$initialised" -gt 0 ]
watches_continue

end_load() {
  check 'the watches have seen each object once, and no cache has started again'
  touch "$work/stop"
  wait "$writer"
  for kind in "${kinds[@]}"; do eventually prints "$(seq -f 'ADDED:n%g:1' -s ' ' "$(written)")" events "$work/$kind"; done
  prints "$initialised" initialisations
  lacks 'Terminating all watchers|watch chan error|too old resource version' "$work/apiserver.log"
}
