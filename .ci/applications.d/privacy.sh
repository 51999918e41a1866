# shellcheck shell=bash
# The checks that a running application is a team like any other, and that its nodes are private.
# shellcheck source=.ci/applications.d/cluster.sh
. .ci/applications.d/cluster.sh

port=2281 # to which the application connects

# owners prints the accounts of the connected sessions that have ephemeral nodes in the space, a line for each session.
owners() {
  https --user "$(cat "$users/admin/login")" "https://${hosts[0]}:4768/v1/sessions" | jq -r --arg below "$space/" \
    '.sessions[] | select(.member and any(.ephemerals[]; startswith($below))) | .who // [] | map(select(startswith("sasl:"))) | @csv'
}

# ports_in_use prints the ports of the members to which the application has connections.
ports_in_use() {
  ss -Htnp state established 'dst 127.0.0.8/29' | awk '/"java"|"clickhouse|"traefik"|"vault"/ { sub(/.*:/, "", $4); print $4 }' | sort -u
}

needs_tls() { fails TLS "$GROVE" --server "${hosts[0]}:$port" ls /; }

# audited FILTER prints what a filter of jq makes of the lines of the audit logs, each result once.
audited() { jq -r "$1" "$work"/n[123].audit | sort -u; }

# check_privacy NODE takes a node that the application has created, by its path within the space.
check_privacy() {
  local node=$space$1
  check "its sessions belong to the account $account, which only owns $space"
  is "$(owners | sort -u)" "\"sasl:$account\""
  is "$(grove user show "$account" --json | jq -c '[.. | .roles? // empty | .[]] | unique')" "[\"$account.owner\"]"

  check "it has written only in its space, and the cluster has refused it nothing"
  local own="select(.user == \"sasl:$account\" or .user == \"x509:CN=$account,sasl:$account\")"
  prints true audited "$own | .znode // empty | . + \"/\" | startswith(\"$space/\")"
  prints '' audited "$own | select(.error == \"not authorized\") | .znode"

  check "it uses only port $port"
  prints "$port" ports_in_use
  if [ "$port" != 2181 ]; then
    check 'that port serves no client without TLS'
    needs_tls
  fi

  check "neither another team nor a stranger can read $node"
  grove get "$node"
  neighbour ls /neighbour
  fails 'no role of neighbour' neighbour get "$node"
  fails 'no role of neighbour' neighbour ls "$space"
  fails 'asks for a login' stranger get "$node"
}
