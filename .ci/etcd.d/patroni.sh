# shellcheck shell=bash
# Two nodes of Patroni, 1 and 2, which know all members and use the JSON gateway.
# shellcheck source=.ci/etcd.d/cluster.sh
. .ci/etcd.d/cluster.sh

ttl=20 # of the leader's lease; Patroni accepts no less
folder=$work/patroni
postgres=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
nodes=()
: "${patroni_store:="hosts: [$(joined '' "${endpoints[@]}")]"}" # the keys of its section etcd3
as_owner=()
mkdir "$folder"
if [ "$(id -u)" = 0 ]; then # PostgreSQL refuses to run as root
  chmod 755 "$work"
  chown postgres "$folder"
  as_owner=(setpriv --reuid postgres --regid postgres --clear-groups)
fi

start_node() {
  local api sql
  api=127.0.0.1:$(spare_port "$1") sql=127.0.0.1:$(spare_port $((2 + $1)))
  cat >"$folder/$1.yaml" <<YAML
scope: judge
name: pg$1
etcd3: {$patroni_store}
restapi: {listen: "$api", connect_address: "$api"}
bootstrap: {dcs: {ttl: $ttl, loop_wait: 2, retry_timeout: 8}, initdb: [no-sync]}
watchdog: {mode: "off"}
postgresql:
  listen: $sql
  connect_address: $sql
  data_dir: $folder/pg$1
  bin_dir: $postgres
  pgpass: $folder/pass$1
  basebackup: [no-sync, {checkpoint: fast}]
  parameters: {unix_socket_directories: $folder, fsync: "off"}
  pg_hba: [local all all trust, host all all 127.0.0.1/32 trust, host replication all 127.0.0.1/32 trust]
  authentication: {superuser: {username: postgres}, replication: {username: replicator, password: judge}}
YAML
  spawn "pg$1.log" "${as_owner[@]}" env -C "$folder" HOME="$folder" patroni "$folder/$1.yaml"
  nodes[$1]=$last
}

# kill_node N: ends Patroni and its PostgreSQL, as a power cut would.
kill_node() {
  end KILL "${nodes[$1]}"
  unset "nodes[$1]"
  "${as_owner[@]}" env -C "$folder" "$postgres/pg_ctl" stop --mode immediate --pgdata "$folder/pg$1"
}

before_the_end() {
  local node
  for node in "${!nodes[@]}"; do kill_node "$node"; done
}

# has_role N ROLE
has_role() { http --fail "http://127.0.0.1:$(spare_port "$1")/$2"; }
sql() { "$postgres/psql" -h 127.0.0.1 -p "$(spare_port $((2 + $1)))" -U postgres -Atc "$2"; }
ctl() { patronictl -c "$folder/1.yaml" "$@"; }
roles() { ctl list -f json | jq -r 'map(.Role) | join(",")'; }

start_cluster

check 'the first node leads'
start_node 1
eventually has_role 1 primary

check 'the second is a replica'
start_node 2
eventually has_role 2 replica

check 'a row is replicated'
sql 1 'create table t as select 1'
eventually prints 1 sql 2 'select * from t'

check 'patronictl lists both'
eventually prints Leader,Replica roles
