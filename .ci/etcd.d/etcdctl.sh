# shellcheck shell=bash
# Short forms of etcdctl's commands.
# shellcheck source=.ci/etcd.d/cluster.sh
. .ci/etcd.d/cluster.sh

etcdctl=(etcdctl --dial-timeout "${patience}s" --command-timeout "${patience}s" --keepalive-timeout "${patience}s")
e() { "${etcdctl[@]}" --endpoints "$endpoint" "$@"; }
json() { e -w json "$@"; }
spawn_etcdctl() { spawn "$1" "${etcdctl[@]}" --endpoints "$endpoint" "${@:2}"; }

# at N COMMAND...: runs the command against another member.
at() { endpoint=${endpoints[$1]} "${@:2}"; }

# put and now print the revision.
put() { json put "$@" | jq -r .header.revision; }
now() { json get /none | jq -r .header.revision; }
value() { e get --print-value-only "$@"; }
keys() { json get "$@" | jq -r '[.kvs[]?.key | @base64d] | join(" ")'; }
grant() { e lease grant "$1" | awk '{print $2}'; }

# field KEY FILTER: prints what jq makes of the key.
field() { json get "$1" | jq -c ".kvs[0] | $2"; }

# txn COMPARES THEN [ELSE]
txn() { printf '%b\n\n%b\n\n%b\n' "$1" "$2" "${3:+$3\n}" | json txn; }

# events prints those in the file watch, each as TYPE:KEY=VALUE<PREVIOUS.
events() {
  jq -rs '[.[].Events[]? | (if .type == 1 then "DEL:" else "PUT:" end) + (.kv.key | @base64d) + "=" + (.kv.value // "" | @base64d)
    + (if .prev_kv then "<" + (.prev_kv.value | @base64d) else "" end)] | join(" ")' "$work/watch"
}

# watched EVENTS ARGUMENT...: watches until it has seen exactly these events.
watched() {
  spawn_etcdctl watch -w json watch "${@:2}"
  eventually prints "$1" events
  end TERM "$last"
}
