# shellcheck shell=bash
# Three members from `grove init`, on which an application and a neighbour have a space each.
# shellcheck source=.ci/etcd.d/judge.sh
. .ci/etcd.d/judge.sh

ip link set lo up
hostname localhost
patience=300 pause=1 # a Java server starts slowly on a busy machine
hosts=(127.0.0.11 127.0.0.12 127.0.0.13)
servers=()  # the process of each member
settings=() # the flags of the members besides their files; each member puts its own address in place of HOST
init_flags=()
users=$work/grove-cluster/users
ca=$users/admin/ca.pem
account='' space='' # of the application

# addresses PORT [SCHEME] prints the addresses of all members, separated by commas.
addresses() { echo "${2-}${hosts[0]}:$1,${2-}${hosts[1]}:$1,${2-}${hosts[2]}:$1"; }
zookeeper=$(addresses 2281)

init() { "$GROVE" init --dir "$work/grove-cluster" "$@"; }
grove() { "$GROVE" --profile "$users/admin/profile.yaml" --timeout "${patience}s" "$@"; }
stranger() { "$GROVE" --server "$zookeeper" --tls-ca "$ca" --timeout "${patience}s" "$@"; }
neighbour() { stranger --user "@$work/neighbour.login" "$@"; }
https() { http --fail-with-body --cacert "$ca" "$@"; }
is_ready() { https --cert "$users/admin/client.pem" "https://${hosts[$1]}:9180/readyz"; }

leads() {
  https --cert "$users/admin/client.pem" "https://${hosts[$1]}:9180/commands/srvr" |
    jq -e '.server_stats.server_state == "leader"' >/dev/null
}

start_member() {
  local id=n$(($1 + 1))
  "$GROVE" serve --config "$work/grove-cluster/members/$id/koanf.yaml" --log.audit "$work/$id.audit" \
    "${settings[@]/HOST/${hosts[$1]}}" >>"$work/$id.log" 2>&1 3>&- &
  servers[$1]=$!
}

kill_member() { end KILL "${servers[$1]}"; }

# start_cluster starts the members, and gives the neighbour its space.
start_cluster() {
  local i
  init --members "${hosts[0]},${hosts[1]},${hosts[2]}" "${init_flags[@]}"
  for i in 0 1 2; do start_member "$i"; done
  for i in 0 1 2; do eventually is_ready "$i"; done
  echo "neighbour:$(grove user add neighbour)" >"$work/neighbour.login"
  grove space add neighbour /neighbour --owner neighbour
}

# add_team ACCOUNT PATH [FLAGS...] adds the application's account with the flags of `grove user add`, and its space. The file
# `password` gets what that command prints.
add_team() {
  account=$1 space=$2
  grove user add "$account" "${@:3}" >"$work/password"
  grove space add "$account" "$space" --owner "$account"
}
