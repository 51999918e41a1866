# shellcheck shell=bash
# The cluster of a judge. Its members have the numbers from 0 on.
[ -z "${members+set}" ] || return 0 # a judge with two applications reads this file twice
# shellcheck source=.ci/etcd.d/judge.sh
. .ci/etcd.d/judge.sh

mapfile -t ports < <(.ci/ports 16)
mapfile -t members < <(seq 0 $((${MEMBERS:?} - 1)))
endpoints=() # host:port of each member, for etcd's clients
servers=()   # the process of each member
progress=10m # between two progress messages of a watch
endpoint=''  # of a follower, or of the only member
zookeeper='' # the address of the first member for ZooKeeper clients
for member in "${members[@]}"; do endpoints+=("127.0.0.1:${ports[member]}"); done

# spare_port N: prints one of seven ports for the programs of the judge.
spare_port() { echo "${ports[9 + $1]}"; }

# joined PREFIX WORD...: prints the words, each with the prefix, and with commas between them.
joined() {
  local IFS=, words=("${@:2}")
  echo "${words[*]/#/$1}"
}

# post_to ENDPOINT PATH JSON: sends a request to the gateway, and fails unless the answer has the status 200.
post_to() { http --fail-with-body "http://$1/v3/$2" --data-binary "$3"; }
post() { post_to "$endpoint" "$@"; }

# start_member N: starts a member, with the data that it had before.
start_member() {
  local i peers=() peer=127.0.0.1:${ports[3 + $1]} scheme=http://
  [ -z "$GROVE" ] || scheme=''
  for i in "${members[@]}"; do peers+=("n$i=${scheme}127.0.0.1:${ports[3 + i]}"); done
  if [ -n "$GROVE" ]; then
    # The last release does not know all keys of the koanf.yaml in the top folder.
    TMPDIR=$work env -C "$work" "$GROVE" serve --node.id "n$1" --data.dir "$work/n$1" --cluster.members "$(joined '' "${peers[@]}")" \
      --listen.peer "$peer" --listen.zookeeper "127.0.0.1:${ports[6 + $1]}" --listen.admin 127.0.0.1:0 --listen.http off \
      --nats.enabled=false --etcd.listen "${endpoints[$1]}" --etcd.progress "$progress" &
  else
    etcd --name "n$1" --data-dir "$work/n$1" --initial-cluster "$(joined '' "${peers[@]}")" --listen-peer-urls "http://$peer" \
      --initial-advertise-peer-urls "http://$peer" --listen-client-urls "http://${endpoints[$1]}" \
      --advertise-client-urls "http://${endpoints[$1]}" --watch-progress-notify-interval "$progress" &
  fi >>"$work/n$1.log" 2>&1 3>&-
  servers[$1]=$!
}

is_healthy() { http --fail "http://${endpoints[$1]}/health"; }
is_closed() { fails . http "http://${endpoints[$1]}/version"; }
leads() { post_to "${endpoints[$1]}" maintenance/status '{}' | jq -e '.leader == .header.member_id' >/dev/null; }
lists_all() { post_to "${endpoints[$1]}" cluster/member/list '{}' | jq -e "[.members[].clientURLs[]?] | length == $MEMBERS"; }

# kill_members N...: kills the servers, and waits until their frontends have ended too.
kill_members() {
  local i
  for i; do kill -KILL "${servers[i]}"; done
  for i; do
    wait "${servers[i]}" || true
    eventually is_closed "$i"
  done
}

# leader prints the number of the member that leads.
leader() {
  local i
  for i in "${members[@]}"; do
    if leads "$i" 2>/dev/null; then echo "$i"; return; fi
  done
  return 1
}

# start_cluster starts all members, waits until they serve, and sets endpoint.
start_cluster() {
  local i
  for i in "${members[@]}"; do start_member "$i"; done
  for i in "${members[@]}"; do
    eventually is_healthy "$i"
    eventually lists_all "$i"
  done
  eventually leader
  endpoint=${endpoints[($(leader) + 1) % MEMBERS]} zookeeper=127.0.0.1:${ports[6]}
}

# grove ARGUMENT...: runs a command as a ZooKeeper client.
grove() { "$GROVE" --server "$zookeeper" --timeout "${patience}s" "$@"; }

# kill_each WHILE_DOWN AFTERWARDS: kills each member in turn, calls the first function, restarts the member and calls the second.
# It takes the leader whenever that has not had its turn, and so begins with the leader.
kill_each() {
  local victim role waiting=" ${members[*]} "
  for _ in "${members[@]}"; do
    eventually leader
    victim=$(leader) role='the leader'
    [[ $waiting = *" $victim "* ]] || { read -r victim _ <<<"$waiting"; role='a follower'; }
    waiting=${waiting/ $victim / }
    check "n$victim, $role, is killed"
    kill_members "$victim"
    "$1"
    check "n$victim returns"
    start_member "$victim"
    eventually is_healthy "$victim"
    "$2"
  done
}
