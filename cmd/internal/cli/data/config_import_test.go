package data

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/setup/imported"
)

// fullZooCfg has every setting that Grove translates, except the properties that only Java's command line can set.
const fullZooCfg = `
tickTime=3000
dataDir=DIR/data
dynamicConfigFile=DIR/members
secureClientPort=2281
clientPort=2181
admin.serverPort=9180
quorumListenOnAllIPs=true
reconfigEnabled=true
minSessionTimeout=5000
maxSessionTimeout=50000
maxCnxns=1000
maxClientCnxns=0
4lw.commands.whitelist=mntr,ruok
nio.sessionlessCnxnTimeout=5000
snapCount=50000
DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=
X509AuthenticationProvider.superUser=CN=root
enforce.auth.enabled=true
enforce.auth.schemes=digest,sasl
allowSaslFailedClients=true
ssl.keyStore.location=/tls/server.pem
ssl.trustStore.location=/tls/ca.pem
ssl.clientAuth=want
sslQuorum=true
ssl.quorum.keyStore.location=/tls/node.pem
ssl.quorum.trustStore.location=/tls/nodes.pem
`

var commandLine = []string{"readonlymode.enabled=true", "jute.maxbuffer=4194304", "znode.container.checkIntervalMs=30000",
	"java.security.auth.login.config=DIR/jaas"}

// TestImportedConfigurationLoads checks that a server accepts the translated configuration, and reads the same values from
// it.
func TestImportedConfigurationLoads(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"zoo.cfg": fullZooCfg, "data/myid": "2\n", "jaas": `Server { Digest required user_ann="secret"; };`,
		"members": "server.1=zk1:2888:3888;2181\nserver.2=zk2:2888:3888;2181\nserver.3=zk3:2888:3888;2181\n",
	} {
		clitest.WriteFile(t, dir, name, text)
	}
	got := importAndLoad(t, filepath.Join(dir, "zoo.cfg"))
	want := config.Default()
	want.NodeID, want.DataDir = "2", filepath.Join(dir, "data", "grove")
	want.Listen = config.Listen{ZooKeeper: ":2181", ZooKeeperTLS: ":2281", HTTP: config.DefaultHTTP, Admin: "127.0.0.1:9180", Peer: ":2888"}
	want.Session.MinTimeout, want.Session.MaxTimeout = 5*time.Second, 50*time.Second
	want.Sweep, want.Snapshot.Entries, want.NATS.Enabled = 30*time.Second, 50000, false
	for name, pair := range map[string][2]any{
		"node.id": {got.NodeID, want.NodeID}, "data.dir": {got.DataDir, want.DataDir}, "listen": {got.Listen, want.Listen},
		"session": {got.Session, want.Session}, "sweep": {got.Sweep, want.Sweep}, "snapshot": {got.Snapshot, want.Snapshot},
		"nats": {got.NATS, want.NATS}, "log": {got.Log, want.Log}, "feed": {got.Feed, want.Feed},
		"members": {len(got.Members), 3}, "words": {got.ZooKeeper.Words, []string{"mntr", "ruok", "srvr", "isro"}},
		"connections": {got.ZooKeeper.MaxConnections, 1000}, "per address": {got.ZooKeeper.MaxPerAddress, 0},
		"frame": {got.ZooKeeper.MaxFrame, 4 << 20}, "read only": {got.Cluster.ReadOnly, true},
		"users":       {got.SASL.Users, []sasl.User{{Name: "ann", Password: "secret"}}},
		"certificate": {got.TLS.Certificate, "/tls/server.pem"}, "client_auth": {got.TLS.ClientAuth, "want"},
	} {
		if !reflect.DeepEqual(pair[0], pair[1]) {
			t.Errorf("%s is %+v, want %+v", name, pair[0], pair[1])
		}
	}
}

// importAndLoad translates a zoo.cfg and loads the result. It fails the test if the translation has an unexpected note.
func importAndLoad(t *testing.T, name string) config.Config {
	t.Helper()
	var properties []string
	for _, p := range commandLine {
		properties = append(properties, strings.ReplaceAll(p, "DIR", filepath.Dir(name)))
	}
	translation, err := (&importFlags{defines: properties}).translate(name)
	if err != nil {
		t.Fatal(err)
	}
	text, err := translation.YAML()
	if err != nil {
		t.Fatal(err)
	}
	for _, note := range translation.Notes {
		switch note.Key {
		case "dataDir", "tickTime", "snapCount", "dynamicConfigFile", "admin.serverPort":
		default:
			t.Errorf("noted: %s", note)
		}
	}
	cfg, err := config.Load(config.Sources{File: clitest.TempFile(t, string(text))})
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	return cfg
}

// TestAllFilesOrNoneAreWritten: an existing file is kept, and nothing is left beside it.
func TestAllFilesOrNoneAreWritten(t *testing.T) {
	dir := t.TempDir()
	first, second := filepath.Join(dir, "grove.yaml"), filepath.Join(dir, "grove-server.pem")
	clitest.WriteFile(t, dir, "grove-server.pem", "mine")
	if err := createFiles([]imported.File{{Name: first}, {Name: second, Text: []byte("new")}}); err == nil {
		t.Error("an existing file is no error")
	}
	if text, err := os.ReadFile(second); string(text) != "mine" {
		t.Errorf("%q, %v", text, err)
	}
	if _, err := os.Stat(first); err == nil {
		t.Error("the first file is still there")
	}
}
