# shellcheck shell=bash
# The functions for the applications that log in at etcd's port with a password.
# shellcheck source=.ci/applications.d/harness.sh
. .ci/applications.d/harness.sh

init_flags=(--etcd) port=2379
owners() { audited "select(.znode // \"\" | startswith(\"$space/\")) | [.user] | @csv"; }
needs_tls() { fails 'Empty reply|reset by peer' http "http://${hosts[0]}:$port/version"; }

# etcd_as LOGIN PATH JSON sends a request to the JSON API of the first member.
etcd_as() {
  local token
  token=$(jq -R 'split(":") | {name: .[0], password: .[1]}' <<<"$1" |
    https "https://${hosts[0]}:$port/v3/auth/authenticate" --data-binary @- | jq -er .token) &&
    https "https://${hosts[0]}:$port/v3/$2" --header "Authorization: $token" --data-binary "$3"
}

# check_keys KEY: the port has refused the application nothing, and refuses that key of the application to another team.
check_keys() {
  check "etcd's port has refused it nothing"
  lacks 'permission denied' "$work"/n[123].log

  check "that port refuses $1 to another team, and logs that"
  fails 'permission denied' etcd_as "$(cat "$work/neighbour.login")" kv/range "{\"key\":\"$(b64 "$1")\"}"
  eventually grep "permission denied.*neighbour.*$1" "$work/n1.log"
}
