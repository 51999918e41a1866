package zookeeper_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// members are a cluster of two who vote and one who does not.
var members = []sdk.Member{
	{ID: "n1", Addr: "10.0.0.1:2888", Clients: "10.0.0.1:2181"}, {ID: "n2", Addr: "10.0.0.2:2888"},
	{ID: "n3", Addr: "10.0.0.3:2888", Clients: "10.0.0.3:2181", Observer: true},
}

// TestWords asks the four-letter words of testdata/words.txt, all of one server. What differs from run to run is masked.
func TestWords(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		host := newFakeHost()
		host.status = sdk.Status{NodeID: "n1", Role: sdk.RoleFollower, Zxid: 0x2a, Nodes: 5, Sessions: 7, Watches: 3, Serving: true,
			Ephemerals: 2, DataSize: 51, Members: members}
		host.states = []sdk.SessionState{
			{ID: 0x51, Timeout: 10e9, Here: true, Ephemerals: []string{"/e", "/e2"}, Watches: []sdk.Watched{
				{Path: "/e", Type: sdk.WatchData}, {Path: "/e", Type: sdk.WatchChildren}, {Path: "/nope", Type: sdk.WatchRecursive}}},
			{ID: -0x52, Timeout: 4e9, Watches: []sdk.Watched{{Path: "/e", Type: sdk.WatchData}}},
			{ID: 0x53, Timeout: 4e9, Ephemerals: []string{"/x"}},
		}
		address, _ := start(t, host, zookeeper.Config{Words: []string{"*"}, MaxPerAddress: 60,
			About: zookeeper.About{Version: "v1.2.3", DataDir: t.TempDir(), MinTimeout: 4e9, MaxTimeout: 40e9}})
		var c *client
		datadriven.RunTest(t, "testdata/words.txt", func(t *testing.T, d *datadriven.TestData) string {
			time.Sleep(time.Millisecond) // the server finishes the last step, and connections differ in age
			switch d.Cmd {
			case "connect":
				c = connected(t, address)
			case "exists":
				c.ask(7, sdk.Op{Kind: sdk.OpExists, Path: "/none"})
				c.expectAnswer(7, sdk.CodeNoNode)
			case "serving":
				host.mu.Lock()
				host.status.Serving = d.CmdArgs[0].Key == "yes"
				host.mu.Unlock()
			case "leading":
				host.mu.Lock()
				host.status.Role, host.status.Learners = sdk.RoleLeader, []string{"n2", "n3"}
				host.mu.Unlock()
			case "alone":
				host.mu.Lock()
				host.status.Members = members[:1]
				host.mu.Unlock()
			default:
				return masked(ask(t, address, d.Cmd)) + "\n(end)"
			}
			return ""
		})
	})
}

// ask sends a word and reads until the server hangs up.
func ask(t *testing.T, address, word string) string {
	t.Helper()
	c := dial(t, address)
	c.write([]byte(word))
	text, err := io.ReadAll(c.socket)
	if err != nil {
		t.Fatalf("%s: %v", word, err)
	}
	c.socket.Close()
	return string(text)
}

var masks = []struct {
	what *regexp.Regexp
	with string
}{
	{regexp.MustCompile(`127\.0\.0\.1:\d+`), "ADDRESS"},
	{regexp.MustCompile(`(?m)((?:clientPort|dataDir|dataLogDir|host\.name|go\.version|os\.\w+|user\.\w+)=).*$`), "${1}..."},
	{regexp.MustCompile(`((?:est|lresp|llat|minlat|avglat|maxlat)=)\d+`), "${1}N"},
	{regexp.MustCompile(`(zk_(?:uptime|\w+_latency|open_\w+_count)\t)[\d.]+|(zk_max_file_descriptor_count\t)\w+`), "$1${2}N"},
	{regexp.MustCompile(`(Latency min/avg/max: )[\d.]+/\d+\.\d+/\d+`), "${1}N"},
}

func masked(text string) string {
	for _, mask := range masks {
		text = mask.what.ReplaceAllString(text, mask.with)
	}
	return text
}

// TestWordsByDefault: what only reads and makes no list is answered, nothing else.
func TestWordsByDefault(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		host := newFakeHost()
		host.status.Serving = true
		address, _ := start(t, host, zookeeper.Config{})
		for word, good := range map[string]bool{"ruok": true, "srvr": true, "stat": true, "mntr": true, "conf": true, "cons": true,
			"envi": true, "isro": true, "dump": false, "wchs": false, "wchc": false, "wchp": false,
			"crst": false, "srst": false, "dirs": false, "hash": false, "gtmk": false, "stmk": false} {
			text := ask(t, address, word)
			if refused := word + " is not executed because it is not in the whitelist.\n"; (text != refused) != good {
				t.Errorf("%s: %q", word, text)
			}
		}
	})
}

func TestCheckWords(t *testing.T) {
	for list, good := range map[string]bool{"": true, "ruok": true, "ruok srvr": true, "*": true, "stmk": false, "ruok x": false} {
		if err := zookeeper.CheckWords(strings.Fields(list)); (err == nil) != good {
			t.Errorf("%q: %v", list, err)
		}
	}
	if err := zookeeper.CheckWords(zookeeper.DefaultWords()); err != nil {
		t.Error(err)
	}
}

// TestWordsReadOnly: a node that lets clients read without a quorum says so.
func TestWordsReadOnly(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		host := newFakeHost()
		host.status.Members = members
		address, _ := start(t, host, zookeeper.Config{ReadOnly: true})
		for word, want := range map[string]string{"isro": "ro", "srvr": "\nMode: read-only\n", "mntr": "zk_server_state\tread-only\n", "ruok": "imok"} {
			if text := ask(t, address, word); !strings.Contains(text, want) {
				t.Errorf("%s: %q", word, text)
			}
		}
	})
}

// TestWordsWhateverTheListSays: as with ZooKeeper, scripts can ask srvr and read-only clients isro.
func TestWordsWhateverTheListSays(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		host := newFakeHost()
		host.status.Serving = true
		const refused = "not in the whitelist"
		for _, test := range []struct {
			readOnly bool
			want     map[string]string
		}{
			{false, map[string]string{"ruok": refused, "isro": refused, "srvr": "Zookeeper version: "}},
			{true, map[string]string{"ruok": refused, "isro": "rw", "srvr": "Zookeeper version: "}},
		} {
			address, _ := start(t, host, zookeeper.Config{Words: []string{}, ReadOnly: test.readOnly})
			for word, want := range test.want {
				if text := ask(t, address, word); !strings.Contains(text, want) {
					t.Errorf("%s, read-only mode %t: %q", word, test.readOnly, text)
				}
			}
		}
	})
}

// TestAliveButNotServing: probes restart a server that does not say imok, so it does even when the host does not answer.
func TestAliveButNotServing(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address, _ := serve(t, silentHost{newFakeHost()}, zookeeper.Config{HandshakeTimeout: time.Hour})
		if text := ask(t, address, "ruok"); text != "imok" {
			t.Errorf("ruok: %q", text)
		}
	})
}

// silentHost does not answer what its status is.
type silentHost struct{ sdk.Host }

func (silentHost) Status(ctx context.Context) (sdk.Status, error) {
	<-ctx.Done()
	return sdk.Status{}, ctx.Err()
}

// TestWordWithMore: what follows a word does not cost the client the answer.
func TestWordWithMore(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		host := newFakeHost()
		host.status.Serving = true
		address, _ := start(t, host, zookeeper.Config{})
		for _, more := range []string{"\n", "\r\n", strings.Repeat("x", 100_000)} {
			if text := ask(t, address, "ruok"+more); text != "imok" {
				t.Errorf("with %d bytes more: %q", len(more), text)
			}
		}
	})
}

// TestWordsOfANode: a node knows all that they ask of it.
func TestWordsOfANode(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, core.Config{}, zookeeper.Config{Words: []string{"*"}})
		c := connected(t, address)
		c.create("/e", sdk.ModeEphemeral)
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpExists, Path: "/e", Watch: true})
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpGetChildren, Path: "/", Watch: true})
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpAddWatch, Path: "/e", Type: sdk.WatchRecursive})
		id := uint64(c.session.SessionID)
		for word, want := range map[string]string{
			"wchs": "1 connections watching 2 paths\nTotal watches:3\n",
			"wchc": fmt.Sprintf("%#x\n\t/\n\t/e\n\n", id),
			"wchp": fmt.Sprintf("/\n\t%#x\n/e\n\t%#x\n\n", id, id),
			"dump": fmt.Sprintf("Global Sessions(1):\n%#x\t40000ms\nephemeral nodes dump:\nSessions with Ephemerals (1):\n%#x:\n\t/e\n", id, id),
			"mntr": "zk_ephemerals_count\t1\n",
			"srvr": "Mode: standalone\n",
		} {
			if text := ask(t, address, word); !strings.Contains(text, want) {
				t.Errorf("%s: %q, want %q in it", word, text, want)
			}
		}
	})
}

// surveyedHost knows how its members are, and does not serve.
type surveyedHost struct{ *fakeHost }

func (surveyedHost) MemberStates(context.Context) []sdk.MemberState {
	return []sdk.MemberState{
		{Member: sdk.Member{ID: "n1", Addr: "10.0.0.1:2888", Clients: "10.0.0.1:2181"}, LastIndex: 7},
		{Member: sdk.Member{ID: "n2", Addr: "10.0.0.2:2888", Observer: true}, Problem: "connection refused"},
	}
}

// TestMemb: the members are told without a quorum too, whatever the list of words says. Addresses need the word conf.
func TestMemb(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		for _, test := range []struct {
			words       []string
			admin, peer string
		}{
			{nil, "127.0.0.1:9180", "10.0.0.1:2888"},
			{[]string{"conf"}, "127.0.0.1:9180", "10.0.0.1:2888"},
			{[]string{}, "", ""},
		} {
			address, _ := serve(t, surveyedHost{newFakeHost()}, zookeeper.Config{Words: test.words, About: zookeeper.About{Admin: "127.0.0.1:9180"}})
			var got zookeeper.ClusterReport
			text := ask(t, address, "memb")
			if err := json.Unmarshal([]byte(text), &got); err != nil {
				t.Fatal(err)
			}
			if again, _ := json.Marshal(got); string(again)+"\n" != text {
				t.Errorf("ClusterReport makes %s of %s", again, text)
			}
			if len(got.Members) != 2 || got.Admin != test.admin || got.Members[0].Peer != test.peer || got.Members[0].LastIndex != 7 ||
				!got.Members[1].Observer || got.Members[1].Problem != "connection refused" {
				t.Errorf("with the words %q: %+v", test.words, got)
			}
		}
	})
}

// TestTop: while somebody asks, requests are counted by client and by path. The paths of a multi count, too.
func TestTop(t *testing.T) {
	// On real time: on virtual time every latency is 0.
	host, _ := open(t, core.Config{})
	server := zookeeper.New(zookeeper.Config{Listener: simtest.Listen(t)})
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- server.Serve(ctx, host) }()
	defer func() { stop(); <-served }()
	var address string
	for address == "" {
		address, _ = server.Ready()
	}
	c := connected(t, address)
	c.must(sdk.OK, sdk.Op{Kind: sdk.OpCreate, Path: "/a", ACL: sdk.OpenACL()})

	count := func(withPaths bool) zookeeper.Top {
		ctx, enough := context.WithCancel(t.Context())
		result := make(chan zookeeper.Top, 1)
		go func() { result <- zookeeper.AdminServer{Plain: server}.Top(ctx, time.Minute, withPaths) }()
		for range 20 {
			c.must(sdk.OK, sdk.Op{Kind: sdk.OpGetData, Path: "/a"})
			c.must(sdk.OK, sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{{Kind: sdk.OpSetData, Path: "/a", Data: make([]byte, 1000), Version: sdk.AnyVersion}}})
		}
		enough()
		return <-result
	}
	top := count(true)
	for len(top.Paths) == 0 || len(top.Clients) == 0 || top.Paths[0].Reads == 0 { // it began too late
		top = count(true)
	}
	if p := top.Paths[0]; p.Path != "/a" || p.Writes == 0 || p.Reads > 20 || p.Writes > 20 || len(top.Paths) != 1 {
		t.Errorf("paths: %+v", top.Paths)
	}
	client := top.Clients[0]
	if !strings.HasPrefix(client.Address, "127.0.0.1:") || client.Session != c.session.SessionID || client.Requests > 40 || client.Received < 1000 ||
		client.Sent == 0 || client.Latency <= 0 {
		t.Errorf("clients: %+v", top.Clients)
	}
	parts := client.ReadLatency*float64(client.Reads) + client.WriteLatency*float64(client.Writes)
	if client.Reads == 0 || client.Reads > 20 || client.Writes > 20 || client.ReadLatency <= 0 || client.WriteLatency <= 0 ||
		math.Abs(parts-client.Latency*float64(client.Reads+client.Writes)) > 0.01 {
		t.Errorf("the latencies of reads and writes do not add up: %+v", client)
	}
	if top := count(false); top.Paths != nil {
		t.Errorf("paths without permission: %+v", top.Paths)
	}
}
