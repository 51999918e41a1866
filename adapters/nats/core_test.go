package nats_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// patience ends a wait that hangs. The defaults of the NATS client, of 2 to 5 seconds, are too short for a busy machine.
const patience = time.Minute

// openNode opens a core of one node, and waits until it serves at the newest feature level.
func openNode(t testing.TB, limits feed.Limits) *core.Node {
	t.Helper()
	peer := simtest.Listen(t)
	config := core.Config{ID: "n1", Dir: t.TempDir(), PeerListener: peer, Feed: limits, MaxTimeout: time.Hour}
	if _, benchmark := t.(*testing.B); !benchmark {
		config.Disk, config.SegmentSize = disktest.New(), 1<<20
	}
	return openConfigured(t, config)
}

func openConfigured(t testing.TB, config core.Config) *core.Node {
	t.Helper()
	node, err := core.Open(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Close() })
	await(t, "node serves", func() bool {
		status, err := node.Status(t.Context())
		return err == nil && status.Serving && node.Level() == core.FeatureLevel
	})
	return node
}

func await(t testing.TB, what string, done func() bool) {
	t.Helper()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for began, deadline := time.Now(), time.After(patience); !done(); {
		select {
		case <-tick.C:
			tick.Reset(2*time.Millisecond + time.Since(began)/8) // so a long wait costs few attempts
		case <-deadline:
			t.Fatal("waited in vain: ", what)
		}
	}
}

// writer is a session that writes.
type writer struct {
	t testing.TB
	sdk.Session
}

func openWriter(t testing.TB, node *core.Node) writer {
	t.Helper()
	session, err := node.Open(t.Context(), sdk.Login{Timeout: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = session.Close() })
	return writer{t, session}
}

func (w writer) do(op sdk.Op) sdk.Message {
	w.t.Helper()
	if op.ACL == nil && op.Kind == sdk.OpCreate {
		op.ACL = sdk.OpenACL()
	}
	if op.Kind != sdk.OpCreate {
		op.Version = sdk.AnyVersion
	}
	if err := w.Submit(w.t.Context(), 1, &op); err != nil {
		w.t.Fatal(err)
	}
	var reply [1]sdk.Message
	if _, err := w.Next(w.t.Context(), reply[:]); err != nil || reply[0].Code != sdk.OK {
		w.t.Fatalf("%v %s: %v %v", op.Kind, op.Path, reply[0].Code, err)
	}
	return reply[0]
}

func (w writer) create(path, data string) {
	w.t.Helper()
	w.do(sdk.Op{Kind: sdk.OpCreate, Path: path, Data: []byte(data)})
}

// startServer starts a NATS server that is not the adapter's.
func startServer(t testing.TB, change func(*server.Options)) *server.Server {
	t.Helper()
	options := &server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, JetStream: true, StoreDir: t.TempDir(), NoSigs: true, NoLog: true}
	options.AuthTimeout, options.TLSTimeout = patience.Seconds(), patience.Seconds()
	if change != nil {
		change(options)
	}
	ns, err := server.NewServer(options)
	if err != nil {
		t.Fatal(err)
	}
	natstest.Listen(t, ns, options)
	ns.Start()
	t.Cleanup(func() { ns.Shutdown(); ns.WaitForShutdown() })
	if !ns.ReadyForConnections(patience) {
		t.Fatal("NATS server does not serve")
	}
	return ns
}

func connect(t testing.TB, url string, options ...client.Option) *client.Conn {
	t.Helper()
	conn, err := natstest.Connect(url, append(options, client.Timeout(patience))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	return conn
}

func jetStream(t testing.TB, conn *client.Conn) jetstream.JetStream {
	t.Helper()
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(patience))
	if err != nil {
		t.Fatal(err)
	}
	return js
}

// adapter is one that runs.
type adapter struct {
	*nats.Frontend
	t    testing.TB
	end  context.CancelFunc
	done chan error
}

// grants are the words that the adapter needs for all that it can do.
var grants = []string{"feed", "read", "write:/grove", "write:/grove/frontends", "write:/grove/frontends/nats/**"}

func start(t testing.TB, host sdk.Host, words []string, settings map[string]any) *adapter {
	t.Helper()
	grant, err := plugins.ParseGrant(append([]string{"as:world:anyone"}, words...)) // as the server adds it
	if err != nil {
		t.Fatal(err)
	}
	raw, err := json.Marshal(settings)
	if err != nil {
		t.Fatal(err)
	}
	a := &adapter{Frontend: nats.New(), t: t, done: make(chan error, 1)}
	if err := a.Configure(raw); err != nil {
		t.Fatal(err)
	}
	ctx, end := context.WithCancel(t.Context())
	a.end = end
	var serving sync.WaitGroup
	serving.Go(func() { a.done <- a.Serve(ctx, plugins.Limit(host, grant)) })
	t.Cleanup(func() { end(); serving.Wait() }) // before the test removes the folder of an embedded server
	return a
}

func (a *adapter) stop() {
	a.t.Helper()
	natstest.Settle()
	a.end()
	if err := <-a.done; err != nil {
		a.t.Error(err)
	}
}

// publishes reports whether this copy is the active one; standsBy that another is.
func (a *adapter) publishes() bool {
	where, err := a.Ready()
	return err == nil && !strings.Contains(where, "publishes")
}

func (a *adapter) standsBy() bool {
	where, err := a.Ready()
	return err == nil && strings.HasSuffix(where, "(n1 publishes)")
}

func heard(t testing.TB, sub *client.Subscription) *client.Msg {
	t.Helper()
	msg, err := sub.NextMsg(patience)
	if err != nil {
		t.Fatal(err)
	}
	return msg
}

func ownerNode(t *testing.T, w writer) string {
	t.Helper()
	names := w.do(sdk.Op{Kind: sdk.OpGetChildren, Path: "/grove/frontends/nats"}).Result.Children
	if len(names) != 1 {
		t.Fatalf("nodes of owners: %q", names)
	}
	return "/grove/frontends/nats/" + names[0] + "/owner"
}

// askForStream gives up well before await does, because nats-server can drop a request while it creates the stream.
func askForStream(t *testing.T, js jetstream.JetStream) (jetstream.Stream, error) {
	ctx, cancel := context.WithTimeout(t.Context(), patience/6)
	defer cancel()
	return js.Stream(ctx, "GROVE")
}

// stream reads the whole stream once it has n messages or more.
func stream(t *testing.T, url string, n uint64) (list []jetstream.Msg) {
	t.Helper()
	js := jetStream(t, connect(t, url))
	var has uint64
	await(t, "stream is full", func() bool {
		s, err := askForStream(t, js)
		if err != nil {
			return false
		}
		has = s.CachedInfo().State.Msgs
		return has >= n
	})
	consumer, err := js.OrderedConsumer(t.Context(), "GROVE", jetstream.OrderedConsumerConfig{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = js.DeleteConsumer(t.Context(), "GROVE", consumer.CachedInfo().Name) }()
	batch, err := consumer.Fetch(int(has), jetstream.FetchMaxWait(patience))
	if err != nil {
		t.Fatal(err)
	}
	for msg := range batch.Messages() {
		list = append(list, msg)
	}
	return list
}

// replay is what a subscriber knows of the tree that believes every message in its turn.
func replay(list []jetstream.Msg) (tree map[string]string, counts map[string]int) {
	tree, counts = map[string]string{}, map[string]int{}
	for _, msg := range list {
		h := msg.Headers()
		counts[h.Get("Grove-Kind")+h.Get("Grove-Snapshot")]++
		switch path := h.Get("Grove-Path"); {
		case path == "":
		case h.Get("Grove-Kind") == "deleted":
			delete(tree, path)
		default:
			tree[path] = string(msg.Data())
		}
	}
	return tree, counts
}

// grown is a node whose feed has lost its beginning, with 30 nodes, half of them below a node nobody may read.
func grown(t *testing.T) (*core.Node, writer, map[string]string) {
	t.Helper()
	node := openNode(t, feed.Limits{Bytes: 4000, Age: time.Hour})
	w := openWriter(t, node)
	want := map[string]string{"/open": "o", "/": ""}
	w.create("/open", "o")
	w.do(sdk.Op{Kind: sdk.OpCreate, Path: "/closed", ACL: []sdk.ACL{{Perms: sdk.PermAll &^ sdk.PermRead, Identity: sdk.Anyone}}})
	for i := range 40 {
		path := fmt.Sprint("/open/n", i)
		w.create(path, path)
		want[path] = path
	}
	for i := range 10 {
		path := fmt.Sprint("/open/n", i)
		w.do(sdk.Op{Kind: sdk.OpDelete, Path: path})
		delete(want, path)
	}
	if status, err := node.Status(t.Context()); err != nil || status.Floor == 0 {
		t.Fatalf("feed has lost nothing: %+v %v", status, err)
	}
	return node, w, want
}

// check compares what a subscriber knows with what the tree has.
func check(t *testing.T, got, want map[string]string) {
	t.Helper()
	for path := range got {
		if strings.HasPrefix(path, "/zookeeper") {
			delete(got, path)
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("subscriber knows %q, tree has %q", got, want)
	}
}

// mute is a core that shows no snapshots.
type mute struct{ sdk.Host }

func (mute) Snapshot(context.Context, string) (sdk.Snapshot, error) { return nil, sdk.CodeNoAuth }

// teams is a server with an embedded NATS server, and the spaces /red of the account ann and /blue of ben.
type teams struct {
	t       *testing.T
	node    *core.Node
	super   writer
	adapter *adapter
	url     string
}

const password = "the password"

// hashed is the slow hash of password, which fits every user.
var hashed = sync.OnceValues(func() (*access.Password, error) { return access.HashPassword("", password, false) })

func openTeams(t *testing.T, settings map[string]any) *teams {
	t.Helper()
	o := openWithoutTeams(t, feed.Limits{})
	o.addTeam("ann", "red")
	o.addTeam("ben", "blue")
	o.serve(settings)
	return o
}

func openWithoutTeams(t *testing.T, limits feed.Limits) *teams {
	t.Helper()
	return teamsOf(t, openNode(t, limits))
}

func teamsOf(t *testing.T, node *core.Node) *teams {
	t.Helper()
	o := &teams{t: t, node: node}
	session, err := o.node.Open(t.Context(), sdk.Login{Timeout: 60 * patience, Identities: []sdk.Identity{sdk.Super}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = session.Close() })
	o.super = writer{t, session}
	return o
}

func (o *teams) serve(settings map[string]any) {
	o.t.Helper()
	all := map[string]any{"store_dir": o.t.TempDir(), "listen": "127.0.0.1:0"}
	maps.Copy(all, settings)
	o.adapter = start(o.t, o.node, []string{"feed", "read", "write:/red/**", "write:/blue/**", "as:ip", "streams", "reports"}, all)
	await(o.t, "adapter publishes", o.adapter.publishes)
	o.url, _ = o.adapter.Ready()
}

func (o *teams) do(request access.Request) access.Reply {
	o.t.Helper()
	reply, err := o.node.Access(o.t.Context(), sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, request)
	if err != nil {
		o.t.Fatalf("%s %s: %v", request.Do, request.Name, err)
	}
	return reply
}

// addTeam makes /SPACE a space, and adds an account that owns it.
func (o *teams) addTeam(account, space string) {
	o.t.Helper()
	hash, err := hashed()
	if err != nil {
		o.t.Fatal(err)
	}
	o.write("/"+space, "")
	o.do(access.Request{Do: access.AddSpace, Name: space, Path: "/" + space})
	o.do(access.Request{Do: access.AddAccount, Name: account, Password: hash, Roles: []string{access.OwnerRole(space)}})
}

func (o *teams) addToken(account string, limit *access.Limit) (token, id string) {
	o.t.Helper()
	token, hash := access.NewToken()
	o.do(access.Request{Do: access.AddToken, Name: account, TokenHash: hash, Limit: limit})
	return token, access.TokenID(hash)
}

// write creates an open node, or sets its data.
func (o *teams) write(path, data string) (zxid int64) {
	o.t.Helper()
	return o.super.do(sdk.Op{Kind: sdk.OpPut, Path: path, Data: []byte(data), ACL: sdk.OpenACL()}).Zxid
}

// connect logs in to an account with its password, or with a token, or not at all.
func (o *teams) connect(login string, options ...client.Option) *client.Conn {
	o.t.Helper()
	if access.IsToken(login) {
		options = append(options, client.Token(login))
	} else if login != "" {
		options = append(options, client.UserInfo(login, password))
	}
	return connect(o.t, o.url, append(options, client.NoReconnect())...)
}

func subscribe(t *testing.T, conn *client.Conn, subject string) *client.Subscription {
	t.Helper()
	sub, err := conn.SubscribeSync(subject)
	if err = cmp.Or(err, conn.FlushTimeout(patience)); err != nil {
		t.Fatal(err)
	}
	return sub
}

// hears checks the next messages of a subscription, each as SUBJECT=BODY.
func hears(t *testing.T, who string, sub *client.Subscription, want ...string) {
	t.Helper()
	var got []string
	for len(got) == 0 || got[len(got)-1] != want[len(want)-1] && len(got) < len(want) {
		msg := heard(t, sub)
		got = append(got, fmt.Sprintf("%s=%s", msg.Subject, msg.Data))
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s hears %q, want %q", who, got, want)
	}
}

// changePage is a reply to a request to follow.
type changePage struct {
	Current  bool
	After    string
	Messages []struct {
		Subject, Body string
		Headers       map[string]string
	}
	Error struct {
		Code sdk.Code
		Text string
	}
}

func (p changePage) lines() (lines []string) {
	for _, m := range p.Messages {
		lines = append(lines, m.Subject+"="+m.Body)
	}
	return lines
}

func follow(t *testing.T, conn *client.Conn, format string, args ...any) (p changePage) {
	t.Helper()
	msg, err := conn.Request("grove-service.follow", fmt.Appendf(nil, format, args...), patience)
	if err == nil {
		err = json.Unmarshal(msg.Data, &p)
	}
	if err != nil {
		t.Fatal(err)
	}
	return p
}
