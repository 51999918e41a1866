package config

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/sdk"
)

var aliceAndBob = []sasl.User{{Name: "alice", Password: "wonderland"}, {Name: "bob", Password: "builder"}}

// TestListsAsPeopleTypeThem gives the same two users to a flag, to a variable and, where it is YAML, to the file.
func TestListsAsPeopleTypeThem(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, list := range []string{
		"alice:wonderland,bob:builder",
		" alice:wonderland , bob:builder, ",
		"[alice:wonderland, bob:builder]",
		"[alice:wonderland, bob: builder]",
		`["alice:wonderland", 'bob:builder']`,
		"alice:wonderland\nbob:builder\n",
		`"alice:wonderland,bob:builder"`,
		`"alice:wonderland","bob:builder"`,
		`'["alice:wonderland","bob:builder"]'` + "\r",
		"\u00A0alice:wonderland,\u200Bbob:builder",
	} {
		for name, from := range map[string]Sources{
			"flag":     parsed(t, "--sasl.users="+list),
			"variable": {Environ: []string{"GROVE_SASL__USERS=" + list}},
		} {
			if got, err := Load(from); err != nil || !reflect.DeepEqual(got.SASL.Users, aliceAndBob) {
				t.Errorf("%s %q: %v, %v", name, list, got.SASL.Users, err)
			}
		}
	}
	for _, list := range []string{"[alice:wonderland, bob: builder]", "\n  - alice: wonderland\n  - 'bob:builder'", "alice:wonderland, bob:builder"} {
		if got, err := Load(Sources{File: written(t, "sasl:\n  users: "+list)}); err != nil || !reflect.DeepEqual(got.SASL.Users, aliceAndBob) {
			t.Errorf("file %q: %v, %v", list, got.SASL.Users, err)
		}
	}
}

func TestIdentitiesWithCommas(t *testing.T) {
	want := []sdk.Identity{{Scheme: "x509", ID: "CN=root,O=ours"}, {Scheme: "sasl", ID: "bob"}}
	for _, value := range []any{
		`["x509:CN=root,O=ours", sasl:bob]`, `['x509:CN=root,O=ours', sasl:bob]`, `"x509:CN=root,O=ours", sasl:bob`,
		[]any{map[string]any{"x509": "CN=root,O=ours"}, "sasl: bob"},
	} {
		if got, err := parseIdentities(value); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%v: %v, %v", value, got, err)
		}
	}
}

func TestEveryListTakesBrackets(t *testing.T) {
	t.Chdir(t.TempDir())
	got, err := Load(parsed(t, "--cluster.members=[n1=[::1]:2888, n2=b:2888]", "--zookeeper.require=[digest, sasl]", "--nats.url=[nats://a:4222, tls://b]",
		"--zookeeper.four_letter_words=[*]", "--nats.paths=['/a/**', /b]", "--nats.kinds=created, deleted"))
	if err != nil || !reflect.DeepEqual(got.Members, []Member{{"n1", "[::1]:2888"}, {"n2", "b:2888"}}) || len(got.ZooKeeper.Require) != 2 ||
		got.NATS.URL != "nats://a:4222,tls://b" || !reflect.DeepEqual(got.ZooKeeper.Words, []string{"*"}) ||
		!reflect.DeepEqual(got.NATS.Paths, []string{"/a/**", "/b"}) || !reflect.DeepEqual(got.NATS.Kinds, []string{"created", "deleted"}) {
		t.Errorf("%+v, %v", got, err)
	}
	if got, err := Load(parsed(t, "--cluster.join=[::1]:2888,[::2]:2888")); err != nil || len(got.Cluster.Join) != 2 {
		t.Errorf("%+v, %v", got.Cluster, err)
	}
}

func TestScalarsAsWritten(t *testing.T) {
	for scalar, want := range map[string]string{"1.10": "1.10", "007": "007", "010": "010", "1e3": "1e3", "0x1F": "0x1F", "true": "true",
		"2024-01-02": "2024-01-02", `"n 1"`: "", "1_000": "1_000", "~": "", "&a n7": "n7"} {
		got, err := Load(Sources{File: written(t, "node:\n  id: "+scalar)})
		if got.NodeID != want || (err == nil) != (want != "") {
			t.Errorf("node.id: %s: %q, %v", scalar, got.NodeID, err)
		}
	}
	for scalar, want := range map[string]uint64{"010": 10, "8_192": 8192, "0x10": 16, "1e3": 1000, "'12'": 12} {
		got, err := Load(Sources{File: written(t, "snapshot: {entries: "+scalar+"}")})
		if err != nil || got.Snapshot.Entries != want {
			t.Errorf("snapshot.entries: %s: %d, %v", scalar, got.Snapshot.Entries, err)
		}
	}
	got, err := Load(Sources{File: written(t, "nats: {enabled: False}\ndata: {min_free: 90 MiB}\n"+
		"frontends:\n- {name: 007, command: x, args: [010], config: {port: 8080, word: '010', deep: {on: true}}}")})
	want := Frontend{Name: "007", Command: "x", Args: []string{"010"},
		Config: map[string]any{"port": 8080, "word": "010", "deep": map[string]any{"on": true}}}
	if err != nil || got.NATS.Enabled || got.MinFree != 90<<20 || !reflect.DeepEqual(got.Frontends, []Frontend{want}) {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestConfigurationFilesAsPeopleSaveThem(t *testing.T) {
	for _, content := range []string{
		"\uFEFFnode:\r\n  id: n7\r\n", "---\nnode: {id: n7}\n---\n", "\xff\xfen\x00o\x00d\x00e\x00.\x00i\x00d\x00:\x00 \x00n\x007\x00",
		"{\"node\": {\"id\": \"n7\"}}", "node:\u00A0\n\u00A0 id:\u00A0n7\nsasl: {users: 'bob:a\u00A0b'}\n",
	} {
		if got, err := Load(Sources{File: written(t, content)}); err != nil || got.NodeID != "n7" {
			t.Errorf("%q: %q, %v", content, got.NodeID, err)
		}
	}
	for content, want := range map[string]string{
		"data: {min_free: 1GiB}\n---\nnode: {id: n7}\n": "file F: line 3: a second YAML document begins here, and only one is allowed",
		"node:\n  id: n7\n  id: n8\n":                   `file F: line 3: mapping key "id" already defined at line 2`,
		"node:\n\tid: n7\n": "file F: yaml: line 2: found character that cannot start any token; " +
			"line 2 is indented with a tab, and YAML needs blanks",
		"node: {id: n7}\nnode.id: n8\n": "node.id (file F): the file has this key twice",
		"# B\xfcro\nnode: {id: n7}\n":   "F:1:4: the text is not UTF-8, and not UTF-16 with a byte-order mark: save the file as UTF-8",
	} {
		name := written(t, content)
		if _, err := Load(Sources{File: name}); err == nil || strings.ReplaceAll(err.Error(), name, "F") != "configuration: "+want {
			t.Errorf("%q: %v, want %s", content, err, want)
		}
	}
}

func TestVariablesOfKubernetesServices(t *testing.T) {
	t.Chdir(t.TempDir())
	var environ []string
	for _, service := range []string{"GROVE", "GROVE_CLIENT", "GROVE_0_HEADLESS", "GROVE_A__B"} {
		for _, variable := range []string{"SERVICE_HOST=10.96.0.7", "SERVICE_PORT=2181", "SERVICE_PORT_CLIENT_TLS=2281", "PORT=tcp://10.96.0.7:2181",
			"PORT_2181_TCP=tcp://10.96.0.7:2181", "PORT_2181_TCP_PROTO=tcp", "PORT_2181_TCP_PORT=2181", "PORT_2181_TCP_ADDR=10.96.0.7",
			"PORT_53_UDP=udp://[fd00::7]:53", "PORT_53_UDP_PORT=53", "PORT_9_SCTP_ADDR=fd00::7"} {
			environ = append(environ, service+"_"+variable)
		}
	}
	if got, err := Load(Sources{Environ: environ}); err != nil || !reflect.DeepEqual(got, Default()) {
		t.Errorf("%+v, %v", got, err)
	}
	for variable, want := range map[string]string{
		"GROVE_LISTEN_PORT=2181":        "listen_port (environment variable GROVE_LISTEN_PORT): unknown key",
		"GROVE_LISTEN_ZOOKEEPER=:2181":  "unknown key: listen.zookeeper is meant, as a variable GROVE_LISTEN__ZOOKEEPER",
		"GROVE_SESSION__MAX__WATCHES=9": "unknown key: session.max_watches is meant, as a variable GROVE_SESSION__MAX_WATCHES",
	} {
		if _, err := Load(Sources{Environ: []string{variable}}); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: %v, want %s", variable, err, want)
		}
	}
}

// TestAFolderWithQuotesInItsName has data that an earlier start put there, because a variable had the quotes of an env-file.
func TestAFolderWithQuotesInItsName(t *testing.T) {
	t.Chdir(t.TempDir())
	quoted := Sources{Environ: []string{`GROVE_DATA__DIR="data"`}}
	if got, err := Load(quoted); err != nil || got.DataDir != "data" {
		t.Errorf("%q, %v", got.DataDir, err)
	}
	if err := os.Mkdir(`"data"`, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := Load(quoted); err == nil || !strings.Contains(err.Error(), `there is a folder "\"data\"", and none "data": rename it`) {
		t.Errorf("%v", err)
	}
	if err := os.Rename(`"data"`, filepath.Join(".", "data")); err != nil {
		t.Fatal(err)
	}
	if got, err := Load(quoted); err != nil || got.DataDir != "data" {
		t.Errorf("%q, %v", got.DataDir, err)
	}
}
