package config

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/knadh/koanf/parsers/yaml"
	"github.com/knadh/koanf/providers/file"
	"github.com/knadh/koanf/v2"

	"github.com/grove-coordination/grove/adapters/zookeeper/kerberos"
	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/cmd/internal/system/shell"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

const shipped = "../../../koanf.yaml"

// parsed returns the sources of a server that is started with these flags.
func parsed(t *testing.T, args ...string) Sources {
	t.Helper()
	flags := Flags()
	if err := flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	return Sources{Flags: flags}
}

func TestShippedFileIsTheDefaults(t *testing.T) {
	got, err := Load(Sources{File: shipped})
	if err != nil {
		t.Fatal(err)
	}
	if want := Default(); !reflect.DeepEqual(got, want) {
		t.Errorf("koanf.yaml says\n%+v, the defaults are\n%+v", got, want)
	}
}

func TestShippedFileShowsEveryKeyWithAComment(t *testing.T) {
	k := koanf.New(".")
	if err := k.Load(file.Provider(shipped), yaml.Parser()); err != nil {
		t.Fatal(err)
	}
	for _, s := range settings {
		if !k.Exists(s.key) {
			t.Errorf("%s is not there", s.key)
		}
	}
	text, err := os.ReadFile(shipped)
	if err != nil {
		t.Fatal(err)
	}
	var section string
	var commented bool
	for line := range strings.Lines(string(text)) {
		word, hasColon := strings.CutSuffix(strings.Fields(line + " .")[0], ":")
		switch {
		case strings.HasPrefix(strings.TrimSpace(line), "#"):
			commented = true
		case hasColon && !strings.HasPrefix(line, " "):
			section = word
			commented = commented && isKey(word)
		case hasColon && isKey(section+"."+word) && !commented:
			t.Errorf("%s.%s has no comment above it", section, word)
		}
	}
}

func TestSourcesComeOneOverTheOther(t *testing.T) {
	name := written(t, "listen:\n  zookeeper: :1\n  admin: :1\n  peer: :1\n")
	environ := []string{"GROVE_LISTEN__ADMIN=:2", "GROVE_LISTEN__PEER=:2", "HOME=/root"}
	from := parsed(t, "--listen.peer=:3")
	from.File, from.Environ = name, environ
	got, err := Load(from)
	if err != nil {
		t.Fatal(err)
	}
	if want := (Listen{ZooKeeper: ":1", HTTP: DefaultHTTP, Admin: ":2", Peer: ":3"}); got.Listen != want {
		t.Errorf("listen %+v, want %+v", got.Listen, want)
	}
	if got.NodeID != "n1" {
		t.Errorf("node.id %q is not the default", got.NodeID)
	}
}

func TestFileOfTheWorkingDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	if got, err := Load(Sources{}); err != nil || !reflect.DeepEqual(got, Default()) {
		t.Errorf("without a file: %+v, %v", got, err)
	}
	if err := os.WriteFile(defaultFile, []byte("node: {id: here}"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := Load(Sources{}); err != nil || got.NodeID != "here" {
		t.Errorf("with koanf.yaml: node.id %q, %v", got.NodeID, err)
	}
	if got, err := Load(Sources{File: written(t, "node.id: named")}); err != nil || got.NodeID != "named" {
		t.Errorf("with another file: node.id %q, %v", got.NodeID, err)
	}
}

func TestEveryKindOfValue(t *testing.T) {
	t.Chdir(t.TempDir())
	sha256, err := digest.ParseAlgorithm("SHA-256")
	if err != nil {
		t.Fatal(err)
	}
	want := Config{
		NodeID: "n2", DataDir: "/d", MinFree: 1 << 30, Scrub: time.Minute, MemoryLimit: 2 << 30, ClientMemory: 1 << 30, Listen: Listen{ZooKeeper: "0.0.0.0:0", ZooKeeperTLS: ":2281", HTTP: ":80", HTTPTLS: ":443", Admin: "[::1]:80", Peer: ":2888"},
		Members:  []Member{{"n2", "h2:2888"}},
		Cluster:  Cluster{Join: []string{"10.0.0.1:2888", "[::1]:2888"}, Observer: true, Clients: "h2:2181", PublishClients: true, Reconfig: false, ReadOnly: true, Compare: time.Hour, ElectionTimeout: 2 * time.Second},
		Super:    []sdk.Identity{{Scheme: "digest", ID: "super:wtZw1Um4mq1rRKbXqxHs8ueodBP35/JhtBP/nwJ62WY="}, {Scheme: "x509", ID: "CN=root,O=ours"}},
		Digest:   sha256,
		Session:  SessionLimits{MinTimeout: 500 * time.Millisecond, MaxTimeout: time.Minute, MaxUnanswered: 128, MaxPerUser: 70, MaxWriteRate: 500, SharedWriteRate: 900, MaxWatches: 10_000},
		Snapshot: Snapshot{Entries: 10, Interval: time.Second},
		Feed:     FeedLimits{MaxBytes: 2 << 30, MaxAge: 48 * time.Hour, Details: true, DiskBytes: 3 << 30, DiskAge: 72 * time.Hour},
		Frontends: []Frontend{{Name: "lines", Command: "./lines", Args: []string{"-v", "2"},
			Config: map[string]any{"listen": ":7000", "deep": map[string]any{"n": 1}}, Grant: []string{"read", "write"},
			SHA256: strings.Repeat("0a", 32)}},
		NATS: NATS{Enabled: false, URL: "nats://a:4222,tls://u:p@b", Listen: ":1", StoreDir: "/n", Replicated: "true", Subject: "a.b", Stream: "S", Cluster: "paris", Data: "all",
			Advertise: "lb:443", PingInterval: 20 * time.Second, PingMax: 3, Domain: "hub",
			MaxBytes: 2 << 30, Replicas: 3, Backpressure: "false", Users: []string{"ann:a:b", "ben:c"}, UsersFile: "nats.users",
			JetStream: false, Body: "json", Details: true, Paths: []string{"/app/**", "/b"}, Kinds: []string{"created"}, KV: "tree", KVPath: "/app",
			Service: "asks", Requests: true, Writes: []string{"/app/**"}, Credentials: "a.creds", Secret: "seal", Token: "t", AccountStreams: "auto", AccountMaxBytes: 1 << 20, LimitHandshakes: true, TLSCA: "ca.pem", TLSCert: "c.pem", TLSKey: "k.pem"},
		ZooKeeper: ZooKeeper{Words: []string{"ruok", "wchs"}, MaxConnections: 5000, MaxPerAddress: 0, MaxFrame: 4 << 20,
			CutOversized: true, HandshakeTimeout: time.Second, WriteTimeout: 2 * time.Second, Require: []string{"sasl", "x509"}},
		Etcd: Etcd{Listen: ":2379", Advertise: "https://h2:2379", Root: "/keys", TLS: "need", Clients: []string{"patroni", "kube"},
			ClientsFile: "clients", Private: "false", MaxHistory: 1 << 30, Progress: time.Minute, MaxRequestBytes: 1 << 20, MaxTxnOps: 500,
			Certificate: "e.pem", Key: "ek.pem", ClientCA: "eca.pem"},
		HTTP:     HTTP{Hosts: []string{"grove", "grove.example"}},
		SASL:     SASL{Users: []sasl.User{{Name: "bob", Password: "a:b"}, {Name: "eve", Password: "c"}}, UsersFile: "users", EnsembleFile: "learner", AllowFailed: true},
		Kerberos: kerberos.Config{Keytab: "s.keytab", Principal: "zookeeper/a@B", RemoveHost: true, RemoveRealm: true, AuthToLocal: "RULE:[1:$1] DEFAULT"},
		TLS: TLS{Certificate: "s.pem", Key: "sk.pem", ClientCA: "cca.pem", ClientAuth: "need",
			PeerCertificate: "p.pem", PeerKey: "pk.pem", PeerCA: "pca.pem", PeerCommonName: true},
		Sweep: 2 * time.Minute,
		Log:   Log{Level: "debug", Format: "json", Audit: "audit.log", Slow: 2 * time.Second},
	}
	want.Monitors = []sdk.Identity{{Scheme: "x509", ID: "CN=prometheus"}, sdk.Anyone}
	want.CloseRoot, want.TLS.Admin, want.FirstAdmin = true, "need", "first.json"
	frontend := "{name: lines, command: ./lines, args: [-v, 2], config: {listen: ':7000', deep: {n: 1}}, " +
		"grant: [read, write], sha256: " + want.Frontends[0].SHA256 + "}"
	values := map[string]string{
		"node.id": "n2", "data.dir": "/d", "data.min_free": "1GiB", "data.scrub": "1m", "memory.limit": "2GiB", "memory.clients": "1GiB", "listen.zookeeper": "0.0.0.0:0", "listen.admin": "[::1]:80", "listen.peer": ":2888",
		"cluster.members": "n2=h2:2888", "cluster.join": "10.0.0.1:2888, [::1]:2888", "cluster.observer": "true",
		"cluster.clients": "h2:2181", "cluster.publish_clients": "true",
		"cluster.reconfig": "false", "cluster.read_only": "true", "cluster.compare": "1h", "cluster.election_timeout": "2s",
		"auth.super":          "[digest:super:wtZw1Um4mq1rRKbXqxHs8ueodBP35/JhtBP/nwJ62WY=, 'x509:CN=root,O=ours']",
		"auth.monitors":       "x509:CN=prometheus, world:anyone",
		"auth.digest":         "sha-256",
		"auth.close_root":     "true",
		"auth.first_admin":    "first.json",
		"tls.admin":           "need",
		"zookeeper.max_frame": "4MiB", "zookeeper.cut_oversized": "true", "zookeeper.handshake_timeout": "1s",
		"zookeeper.write_timeout": "2s", "zookeeper.require": "sasl, x509",
		"sasl.users": "bob:a:b,eve:c", "sasl.users_file": "users", "sasl.ensemble_file": "learner", "sasl.allow_failed": "true",
		"kerberos.keytab": "s.keytab", "kerberos.principal": "zookeeper/a@B", "kerberos.remove_host": "true", "kerberos.remove_realm": "true",
		"kerberos.auth_to_local": "RULE:[1:$1] DEFAULT",
		"tls.peer_certificate":   "p.pem", "tls.peer_key": "pk.pem", "tls.peer_ca": "pca.pem", "tls.peer_common_name": "true",
		"session.min_timeout": "500ms", "session.max_timeout": "1m",
		"session.max_unanswered": "128", "session.max_per_user": "70", "session.max_write_rate": "500", "session.shared_write_rate": "900", "session.max_watches": "10000",
		"snapshot.entries": "10", "snapshot.interval": "1s", "feed.max_bytes": "2GiB", "feed.max_age": "48h",
		"feed.disk_bytes": "3GiB", "feed.disk_age": "72h", "feed.details": "true", "nats.details": "true",
		"frontends": "[" + frontend + "]", "nats.enabled": "false", "nats.url": "nats://a:4222,tls://u:p@b",
		"nats.advertise": "lb:443", "nats.ping_interval": "20s", "nats.ping_max": "3", "nats.domain": "hub",
		"nats.listen": ":1", "nats.subject": "a.b", "nats.stream": "S", "nats.jetstream": "false", "nats.body": "json",
		"nats.paths": "/app/**,/b", "nats.kinds": "created", "nats.kv": "tree", "nats.kv_path": "/app", "nats.service": "asks",
		"nats.requests": "true", "nats.writes": "/app/**", "nats.store_dir": "/n", "nats.replicated": "true", "nats.rest": "false", "nats.limit_handshakes": "true", "nats.cluster": "paris", "nats.max_bytes": "2GiB", "nats.data": "all",
		"nats.replicas": "3", "nats.backpressure": "false", "nats.snapshot": "false", "nats.elect": "false", "nats.users": "ann:a:b,ben:c", "nats.users_file": "nats.users",
		"nats.credentials": "a.creds", "nats.secret": "seal", "nats.token": "t", "nats.account_streams": "auto", "nats.account_max_bytes": "1MiB", "nats.tls_ca": "ca.pem", "nats.tls_cert": "c.pem", "nats.tls_key": "k.pem",
		"etcd.listen": ":2379", "etcd.advertise": "https://h2:2379", "etcd.root": "/keys", "etcd.tls": "need", "etcd.clients": "patroni,kube",
		"etcd.clients_file": "clients", "etcd.private": "false", "etcd.max_history": "1GiB", "etcd.progress": "1m",
		"etcd.certificate": "e.pem", "etcd.key": "ek.pem", "etcd.client_ca": "eca.pem", "etcd.max_request_bytes": "1MiB", "etcd.max_txn_ops": "500",
		"listen.zookeeper_tls": ":2281", "listen.http": ":80", "listen.http_tls": ":443", "http.hosts": "grove,grove.example", "zookeeper.four_letter_words": "ruok,wchs", "zookeeper.max_connections": "5000",
		"zookeeper.max_per_address": "0", "tls.certificate": "s.pem", "tls.key": "sk.pem", "tls.client_ca": "cca.pem",
		"tls.client_auth": "need", "sweep.interval": "2m", "log.level": "debug", "log.format": "json", "log.audit": "audit.log", "log.slow": "2s",
	}
	want.Providers = []Provider{{Name: "corp", Issuer: "https://id.example", Audience: "grove", UserClaim: "email", CAFile: "id.pem",
		TokenFile: "token", ConsoleScopes: []string{"openid", "email"},
		Roles: []ClaimRoles{{"groups", "ops", []string{"admin"}}, {"kubernetes.io.namespace", "a:b=c", []string{"team.app", "b"}}}}}
	values["oidc.providers"] = "[{name: corp, issuer: 'https://id.example', audience: grove, user_claim: email, ca_file: id.pem, token_file: token, " +
		"console_scopes: [openid, email], roles: {groups=ops: admin, 'kubernetes.io.namespace=a:b=c': [team.app, b]}}]"
	want.RequireLogin, values["auth.require_login"] = true, "true"
	want.Keys.Command = shell.Command("cat a, b")
	values["data.key_file"], values["data.key_command"] = "", "cat a, b"                              // they exclude each other: see TestKeySettings
	values["kubernetes.service"], values["kubernetes.api"], values["kubernetes.account"] = "", "", "" // see TestKubernetesSettings
	for _, s := range settings {
		if _, ok := values[s.key]; !ok {
			t.Errorf("%s is not tried", s.key)
		}
	}
	var args, environ, lines []string
	for key, value := range values {
		args = append(args, "--"+key+"="+value)
		environ = append(environ, "GROVE_"+strings.ToUpper(strings.ReplaceAll(key, ".", "__"))+"="+value)
		switch key {
		case "frontends", "oidc.providers", "snapshot.entries", "nats.enabled", "nats.jetstream", "zookeeper.max_connections":
			lines = append(lines, key+": "+value)
		case "zookeeper.four_letter_words":
			lines = append(lines, key+": [ruok, wchs]")
		case "zookeeper.require":
			lines = append(lines, key+": [sasl, x509]")
		case "sasl.users":
			lines = append(lines, key+": ['bob:a:b', 'eve:c']")
		case "cluster.members":
			lines = append(lines, key+": [n2=h2:2888]")
		case "cluster.join":
			lines = append(lines, key+": ['10.0.0.1:2888', '[::1]:2888']")
		case "auth.super":
			lines = append(lines, key+": "+value)
		default:
			lines = append(lines, key+": '"+value+"'")
		}
	}
	for name, from := range map[string]Sources{
		"flags":       parsed(t, args...),
		"environment": {Environ: environ},
		"file":        {File: written(t, strings.Join(lines, "\n"))},
	} {
		if got, err := Load(from); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v\n%+v, want\n%+v", name, err, got, want)
		}
	}
}

func TestServiceLinksAreNoSettings(t *testing.T) {
	t.Chdir(t.TempDir())
	environ := []string{"GROVE_SERVICE_HOST=10.0.0.1", "GROVE_SERVICE_PORT=2181", "GROVE_SERVICE_PORT_CLIENTS=2181", "GROVE_PORT=tcp://10.0.0.1:2181",
		"GROVE_PORT_2181_TCP=tcp://10.0.0.1:2181", "GROVE_PORT_2181_TCP_PROTO=tcp", "GROVE_PORT_2181_TCP_PORT=2181", "GROVE_PORT_2181_TCP_ADDR=10.0.0.1"}
	if got, err := Load(Sources{Environ: environ}); err != nil || !reflect.DeepEqual(got, Default()) {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestABooleanFlagNeedsNoValue(t *testing.T) {
	from := parsed(t, "--nats.enabled")
	from.Environ = []string{"GROVE_NATS__ENABLED=false"}
	if got, err := Load(from); err != nil || !got.NATS.Enabled {
		t.Errorf("%+v, %v", got.NATS, err)
	}
}

func TestAnEmptySectionIsNoError(t *testing.T) {
	got, err := Load(Sources{File: written(t, "listen:\nnats: {}\ncluster:\n  members:\n")})
	if err != nil || !reflect.DeepEqual(got, Default()) {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestErrorsNameKeyAndSource(t *testing.T) {
	t.Chdir(t.TempDir())
	_, unknownGrant := plugins.ParseGrant([]string{"everything"})
	tests := []struct {
		from Sources
		want string
	}{
		{Sources{Environ: []string{"GROVE_LISTEN__ZOOKEPER=:1"}},
			"listen.zookeper (environment variable GROVE_LISTEN__ZOOKEPER): unknown key"},
		{Sources{Environ: []string{"GROVE_LISTEN=:1", "GROVE_LISTEN__ADMIN=:1"}},
			"listen (environment variable GROVE_LISTEN): unknown key"},
		{Sources{Environ: []string{"GROVE_LOG__LEVEL=loud"}},
			`log.level (environment variable GROVE_LOG__LEVEL): "loud" is none of debug, info, warn, error`},
		{parsed(t, "--log.format", "xml"), `log.format (flag --log.format): "xml" is none of text, json`},
		{parsed(t, "--node.id", "a/b"), `node.id (flag --node.id): "a/b" is not a name of at most 63 letters, digits, dots, dashes and underscores`},
		{parsed(t, "--data.dir="), "data.dir (flag --data.dir): must not be empty"},
		{parsed(t, "--listen.admin=9180"), `listen.admin (flag --listen.admin): "9180" is not an address HOST:PORT`},
		{parsed(t, "--listen.admin=:http"), `listen.admin (flag --listen.admin): ":http" is not an address HOST:PORT`},
		{parsed(t, "--cluster.members=n1"), `cluster.members (flag --cluster.members): "n1" is not ID=HOST:PORT`},
		{parsed(t, "--cluster.members=n1=a:1,n1=b:1"),
			`cluster.members (flag --cluster.members): "n1=b:1" has the ID or the address of another member`},
		{parsed(t, "--cluster.members=n2=a:1"), `cluster.members (flag --cluster.members): node.id "n1" is not in this list`},
		{parsed(t, "--memory.limit=512"), "memory.limit (flag --memory.limit): must be empty, off, or at least 64MiB"},
		{parsed(t, "--data.min_free=20MiB"), "data.min_free (flag --data.min_free): must be at least 80MiB, because the log needs that for its next file"},
		{parsed(t, "--cluster.join=n1"), `cluster.join (flag --cluster.join): "n1" is not an address HOST:PORT`},
		{parsed(t, "--cluster.join=a:1", "--listen.peer=0.0.0.0:2888"), "cluster.join (flag --cluster.join): " +
			"other nodes cannot connect to listen.peer 0.0.0.0:2888: set cluster.members to n1=HOST:PORT with an address of this node"},
		{parsed(t, "--cluster.observer"), "cluster.observer (flag --cluster.observer): needs cluster.join"},
		{parsed(t, "--cluster.join=a:1", "--cluster.members=n1=a:1,n2=b:1"), "cluster.join (flag --cluster.join): " +
			"with this key, cluster.members must be empty or name only this node: remove the other members from it"},
		{parsed(t, "--sasl.users=hushhush"), "sasl.users (flag --sasl.users): user 1 is not of the form name:password"},
		{parsed(t, "--zookeeper.require=world"), `zookeeper.require (flag --zookeeper.require): "world" is none of digest, sasl, x509`},
		{parsed(t, "--zookeeper.max_frame=65MiB"), "zookeeper.max_frame (flag --zookeeper.max_frame): must be between 1KiB and 64MiB"},
		{parsed(t, "--auth.super=root"), "auth.super (flag --auth.super): must be digest:user:hash, x509:subject or sasl:user"},
		{parsed(t, "--auth.digest=SHA-512/256", "--auth.super=digest:root:hush"), "auth.super (flag --auth.super): digest:USER:HASH needs the hash " +
			"that 'printf %s USER:PASSWORD | openssl dgst -sha512-256 -binary | base64' prints, and not the password"},
		{parsed(t, "--auth.digest=SHA-3"), "auth.digest (flag --auth.digest): must be one of MD5, SHA-1, SHA-224, SHA-256, SHA-384, SHA-512, " +
			"SHA-512/224, SHA-512/256, SHA3-224, SHA3-256, SHA3-384, SHA3-512"},
		{parsed(t, "--tls.client_auth=need", "--listen.zookeeper_tls=:0"), "tls.client_auth (flag --tls.client_auth): " +
			"needs tls.client_ca, the file with the authorities that sign the clients' certificates"},
		{parsed(t, "--tls.peer_key=k"), "tls.peer_certificate (default): set all of tls.peer_certificate, tls.peer_key and tls.peer_ca, or none"},
		{parsed(t, "--session.min_timeout=4"), `session.min_timeout (flag --session.min_timeout): "4" is not a time such as 500ms, 4s or 1h`},
		{parsed(t, "--session.min_timeout=1h"), "session.max_timeout (default): 40s is less than session.min_timeout, 1h0m0s"},
		{parsed(t, "--session.max_unanswered=20000"), "session.max_unanswered (flag --session.max_unanswered): 20000 is more than the maximum, 16384"},
		{parsed(t, "--session.max_watches=0"), `session.max_watches (flag --session.max_watches): "0" is not a positive number`},
		{parsed(t, "--snapshot.entries=-1"), `snapshot.entries (flag --snapshot.entries): "-1" is not a positive number`},
		{parsed(t, "--feed.max_bytes=99999999999GiB"),
			`feed.max_bytes (flag --feed.max_bytes): "99999999999GiB" is not a size such as 1048576, 512KiB, 64MiB or 2GiB`},
		{parsed(t, "--nats.enabled=perhaps"), `nats.enabled (flag --nats.enabled): "perhaps" is neither true nor false`},
		{parsed(t, "--nats.url=http://u:secret@h"), "nats.url (flag --nats.url): not a URL such as nats://host:4222"},
		{parsed(t, "--nats.users=ann"), "nats.users (flag --nats.users): item 1 is not NAME:PASSWORD"},
		{parsed(t, "--nats.replicas=6"), "nats.replicas (flag --nats.replicas): 6 is more than the maximum, 5"},
		{parsed(t, "--nats.max_bytes=much"), `nats.max_bytes (flag --nats.max_bytes): "much" is not a size such as 1048576, 512KiB, 64MiB or 2GiB`},
		{parsed(t, "--nats.subject=a.>"), `nats.subject (flag --nats.subject): "a.>" is not a NATS subject, or has wildcards`},
		{parsed(t, "--frontends=x"), "frontends (flag --frontends): must be a list of sections, each with name and command"},
		{parsed(t, "--frontends=[{name: a}]"), "frontends (flag --frontends): entry 1: command is missing"},
		{parsed(t, "--frontends=[{name: nats, command: x}]"), `frontends (flag --frontends): entry 1: name: "nats" is the name of a built-in frontend`},
		{parsed(t, "--frontends=[{name: a, command: x}, {name: a, command: x}]"), `frontends (flag --frontends): entry 2: name: two frontends are called "a"`},
		{parsed(t, "--frontends=[{name: a, comand: x}]"), "frontends (flag --frontends): entry 1: unknown key comand: " +
			"an entry has args, command, config, env, grant, listen, name, sha256, tls, trusted, and the program's own settings go below config"},
		{parsed(t, "--frontends=[{name: a, command: x, grant: [everything]}]"), "frontends (flag --frontends): entry 1: grant: " + unknownGrant.Error()},
		{parsed(t, "--frontends=[{name: a, command: x, tls: true}]"),
			"frontends (flag --frontends): entry 1: tls needs listen in the entry itself, not below config"},
		{parsed(t, "--frontends=[{name: a, command: x, tls: true, listen: '127.0.0.1:7700'}]"),
			"frontends (flag --frontends): tls needs tls.certificate and tls.key"},
		{parsed(t, "--frontends=[{name: a, command: x, sha256: 1}]"),
			`frontends (flag --frontends): entry 1: sha256: "1" is not a checksum of 64 lower-case hexadecimal digits`},
	}
	for _, test := range tests {
		_, err := Load(test.from)
		if err == nil || err.Error() != "configuration: "+test.want {
			t.Errorf("%v\nwant configuration: %s", err, test.want)
		}
	}
}

func TestErrorsOfTheFile(t *testing.T) {
	tests := []struct{ content, want string }{
		{"listen:\n  zookeper: :1", "listen.zookeper (file F): unknown key"},
		{"node: 5", "node (file F): unknown key"},
		{"node:\n  id: [a]", "node.id (file F): must be a single value"},
		{"node:\n  id: {a: b}", "node.id.a (file F): unknown key"},
		{"session:\n  min_timeout:", `session.min_timeout (file F): "" is not a time such as 500ms, 4s or 1h`},
		{"a\nb: c", "file F: yaml: line 2: mapping values are not allowed in this context"},
		{"- a", "file F: line 1: expected a mapping, and found a list"},
	}
	for _, test := range tests {
		name := written(t, test.content)
		_, err := Load(Sources{File: name})
		if err == nil || strings.ReplaceAll(err.Error(), name, "F") != "configuration: "+test.want {
			t.Errorf("%v\nwant configuration: %s", err, test.want)
		}
	}
	missing := filepath.Join(t.TempDir(), "none.yaml")
	if _, err := Load(Sources{File: missing}); err == nil || !strings.Contains(err.Error(), missing) {
		t.Errorf("missing file: %v", err)
	}
}

func TestEveryKeyHasAFlag(t *testing.T) {
	flags := Flags()
	for _, s := range settings {
		if f := flags.Lookup(s.key); f == nil || f.DefValue != s.initial || f.Usage == "" {
			t.Errorf("flag of %s: %+v", s.key, f)
		}
	}
}

// written writes a configuration file with this content, and returns its name.
func written(t *testing.T, content string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "grove.yaml")
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// A server that ZooKeeper clients reach only with TLS opens no plain port by default.
func TestHTTPWithoutPlainClients(t *testing.T) {
	for _, test := range []struct{ zookeeper, http, want string }{
		{"", DefaultHTTP, ""}, {"", ":80", ":80"}, {":2181", DefaultHTTP, DefaultHTTP}, {":2181", "", ""},
	} {
		l := Listen{ZooKeeper: test.zookeeper, HTTP: test.http}
		if got := l.PlainHTTP(); got != test.want {
			t.Errorf("%+v: %q", test, got)
		}
	}
}

func TestEtcdsValuesFitIntoARequest(t *testing.T) {
	for text, want := range map[string]int{
		"etcd: {listen: ':2379'}": 2 << 20, "etcd: {listen: ':2379'}\nzookeeper: {max_frame: 4096}": 4096, "etcd: {root: /keys}": 1<<20 - 1,
		"etcd: {listen: ':2379', max_request_bytes: 4MiB}": 4608 << 10, "etcd: {listen: ':2379', max_request_bytes: 10MiB}": 10752 << 10,
	} {
		if got, err := Load(Sources{File: written(t, text)}); err != nil || got.ZooKeeper.MaxFrame != want {
			t.Errorf("%s: zookeeper.max_frame is %d, want %d; %v", text, got.ZooKeeper.MaxFrame, want, err)
		}
	}
}
