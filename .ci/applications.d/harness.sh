# shellcheck shell=bash
# The three members under an application, and the story that all applications go through. An application defines:
#
#   work            does numbered pieces of work without end, and prints the number of each that the application has acknowledged.
#                   Each piece needs the cluster
#   stored          prints the numbers of the pieces that the application has
#   registrations   prints what changes if a server of the application loses its session or its lease
#   restart         makes the application read its state from the cluster again
# shellcheck source=.ci/etcd.d/judge.sh
. .ci/etcd.d/judge.sh

ip link set lo up
hostname localhost
patience=300 pause=1 # a Java server starts slowly on a busy machine
hosts=(127.0.0.11 127.0.0.12 127.0.0.13)
servers=()  # the process of each member
settings=() # the flags of the members besides their addresses; each member puts its own in place of HOST
# shellcheck disable=SC2034 # the applications read both
{
  zookeeper=${hosts[0]}:2181,${hosts[1]}:2181,${hosts[2]}:2181
  java=(env -C "$work" java -Xmx512m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData -XX:+DisplayVMOutputToStderr
    "-Djava.io.tmpdir=$work" -Djava.net.preferIPv4Stack=true "-Dlog4j2.configurationFile=$PWD/.ci/applications.d/log4j2.properties")
}

start_member() {
  local host=${hosts[$1]}
  env -C "$work" "$GROVE" serve --node.id "n$1" --data.dir "n$1" \
    --cluster.members "n0=${hosts[0]}:2888,n1=${hosts[1]}:2888,n2=${hosts[2]}:2888" --listen.peer "$host:2888" \
    --listen.zookeeper "$host:2181" --listen.admin "$host:9180" --listen.http "$host:4768" --nats.listen "$host:4222" \
    "${settings[@]/HOST/$host}" >>"$work/n$1.log" 2>&1 3>&- &
  servers[$1]=$!
}

is_ready() { http --fail "http://${hosts[$1]}:9180/readyz"; }
leads() { http --fail "http://${hosts[$1]}:9180/commands/srvr" | jq -e '.server_stats.server_state == "leader"' >/dev/null; }
grove() { "$GROVE" --server "$zookeeper" --retry --timeout "${patience}s" "$@"; }

start_cluster() {
  local i
  for i in 0 1 2; do start_member "$i"; done
  for i in 0 1 2; do eventually is_ready "$i"; done
}

# sessions_below PATH...: prints the children of the nodes, each with the session that owns it.
sessions_below() {
  local parent child
  for parent; do
    for child in $(grove ls "$parent"); do
      echo "$parent/$child $(grove stat "$parent/$child" | grep -i ephemeralOwner)"
    done
  done
}

# repeat COMMAND: calls the command with 1, 2, 3 and so on, and prints the numbers with which it succeeds.
repeat() {
  local number=0
  while sleep 0.5; do
    number=$((number + 1))
    if "$1" "$number" >&2; then echo "$number"; fi
  done
}

acknowledged() { wc -l <"$work/acknowledged"; }
has_acknowledged() { [ "$(acknowledged)" -ge "$1" ]; }

# makes_progress waits for three more pieces. The first may have been nearly done, so two began after the call.
makes_progress() { eventually has_acknowledged $(($(acknowledged) + 3)); }

# has_all succeeds if the application has each piece that it has acknowledged.
has_all() {
  stored >"$work/stored" && is "missing: $(comm -23 <(sort "$work/acknowledged") <(sort "$work/stored") | xargs)" 'missing: '
}

# kill_each_member runs the story. It takes the leader whenever that has not had its turn, and so begins with the leader.
kill_each_member() {
  local worker before victim role i waiting=(0 1 2)
  check 'it works'
  : >"$work/acknowledged"
  work >>"$work/acknowledged" 2>"$work/work.log" 3>&- &
  worker=$!
  makes_progress
  before=$(registrations)
  [ -n "$before" ]

  for _ in 0 1 2; do
    role='a follower'
    for i in "${waiting[@]}"; do
      victim=$i
      if leads "$i"; then role='the leader'; break; fi
    done
    unset "waiting[victim]"
    check "it works while n$victim, $role, is dead"
    end KILL "${servers[victim]}"
    makes_progress
    check "it works after n$victim has returned, and its servers are registered as before"
    start_member "$victim"
    eventually is_ready "$victim"
    makes_progress
    prints "$before" registrations
  done

  end KILL "$worker"
  check "it has all $(acknowledged) acknowledged pieces of work after a restart"
  restart
  eventually has_all
}
