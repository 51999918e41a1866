# shellcheck shell=bash
# A broker and a bookie of Pulsar. A piece of work is a new topic with a subscription and a message.
# shellcheck source=.ci/applications.d/harness.sh
. .ci/applications.d/harness.sh

# These are the options of Pulsar's start script.
java+=(-Djute.maxbuffer=10485760
  -Dbookkeeper.metadata.bookie.drivers=org.apache.pulsar.metadata.bookkeeper.PulsarMetadataBookieDriver
  -Dbookkeeper.metadata.client.drivers=org.apache.pulsar.metadata.bookkeeper.PulsarMetadataClientDriver
  --add-opens=java.base/{java.io,java.nio,java.util.zip,jdk.internal.misc,jdk.internal.platform,sun.net}"=ALL-UNNAMED"
  --add-opens=java.management/sun.management=ALL-UNNAMED)
broker=''

start_broker() {
  spawn broker.log "${java[@]}" org.apache.pulsar.PulsarBrokerStarter --broker-conf broker.conf
  broker=$last
  eventually http --fail http://127.0.0.1:8080/admin/v2/brokers/ready
}

# start_pulsar URL [FILE]: starts Pulsar with this store for its metadata, and this file of settings for the store's client.
# BookKeeper, which also runs in the setup, takes the file from the URL. The bookie ignores what follows a comma, so it gets
# semicolons.
start_pulsar() {
  local query='' files=()
  if [ $# = 2 ]; then
    query="?configFilePath=$2" files=(--metadata-store-config-path "$2" --configuration-metadata-store-config-path "$2")
    printf '%s\n' {metadata,configuration}"StoreConfigPath=$2" >"$work/broker.conf"
  fi
  cat >>"$work/broker.conf" <<CONF
metadataStoreUrl=$1
configurationMetadataStoreUrl=$1
clusterName=test
advertisedAddress=127.0.0.1
brokerServicePort=6650
webServicePort=8080
managedLedgerDefaultEnsembleSize=1
managedLedgerDefaultWriteQuorum=1
managedLedgerDefaultAckQuorum=1
managedLedgerCacheSizeMB=16
CONF
  cat >"$work/bookkeeper.conf" <<CONF
metadataServiceUri=metadata-store:${1//,/;}$query
advertisedAddress=127.0.0.1
allowLoopback=true
zkTimeout=30000
journalDirectories=journal
ledgerDirectories=ledgers
diskUsageThreshold=0.999
diskUsageWarnThreshold=0.999
CONF
  check 'Pulsar writes the metadata of a new cluster'
  timeout "$patience" "${java[@]}" org.apache.pulsar.PulsarClusterMetadataSetup --cluster test \
    --metadata-store "$1$query" --configuration-metadata-store "$1" "${files[@]}" \
    --web-service-url http://127.0.0.1:8080 --broker-service-url pulsar://127.0.0.1:6650

  check 'the bookie and the broker start'
  spawn bookie.log "${java[@]}" org.apache.bookkeeper.server.Main --conf bookkeeper.conf
  start_broker
}

work() { exec "${java[@]}" Topics write; }
stored() { timeout "$patience" "${java[@]}" Topics read <"$work/acknowledged"; }

restart() {
  end TERM "$broker"
  start_broker
}
