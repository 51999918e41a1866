# shellcheck shell=bash
# The story that all applications go through. An application defines:
#
#   work            does numbered pieces of work without end, and prints the number of each that the application has acknowledged.
#                   Each piece needs the cluster
#   stored          prints the numbers of the pieces that the application has
#   registrations   prints what changes if a server of the application loses its session or its lease
#   restart         makes the application read its state from the cluster again
#
# It calls start_cluster and add_team, starts its servers, and then calls kill_each_member and check_privacy.
# shellcheck source=.ci/applications.d/privacy.sh
. .ci/applications.d/privacy.sh

# shellcheck disable=SC2034 # the applications read both
{
  java=(env -C "$work" java -Xmx512m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData -XX:+DisplayVMOutputToStderr
    "-Djava.io.tmpdir=$work" -Djava.net.preferIPv4Stack=true "-Dlog4j2.configurationFile=$PWD/.ci/applications.d/log4j2.properties")
  java_tls=(-Dzookeeper.client.secure=true -Dzookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty
    "-Dzookeeper.ssl.trustStore.location=$ca")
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
    check "it works while n$((victim + 1)), $role, is dead"
    kill_member "$victim"
    makes_progress
    check "it works after n$((victim + 1)) has returned, and its servers are registered as before"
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
