package backlog

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// patience ends a wait that hangs.
const patience = time.Minute

var (
	spec      = publisher.StreamSpec{Name: "GROVE", Prefix: "grove", MaxBytes: 1 << 30, Replicas: 1, Owned: true}
	closedACL = []sdk.ACL{{Perms: sdk.PermAll &^ sdk.PermRead, Identity: sdk.Anyone}}
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func await(t testing.TB, what string, done func() bool) {
	t.Helper()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.After(patience); !done(); {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatal("waited in vain: ", what)
		}
	}
}

// tree is a core of one node, and a session that writes.
type tree struct {
	t       testing.TB
	node    *core.Node
	session sdk.Session
}

func openTree(t testing.TB) *tree {
	t.Helper()
	peer := simtest.Listen(t)
	config := core.Config{ID: "n1", Dir: t.TempDir(), PeerListener: peer, MaxTimeout: time.Hour, Disk: disktest.New(), SegmentSize: 1 << 20}
	config.Feed.Details = true
	node, err := core.Open(config)
	check(t, err)
	t.Cleanup(func() { _ = node.Close() })
	await(t, "the node serves", func() bool {
		status, err := node.Status(t.Context())
		return err == nil && status.Serving && node.Level() == core.FeatureLevel
	})
	session, err := node.Open(t.Context(), sdk.Login{Timeout: time.Hour})
	check(t, err)
	t.Cleanup(func() { _ = session.Close() })
	return &tree{t, node, session}
}

func create(path, data string) sdk.Op {
	return sdk.Op{Kind: sdk.OpCreate, Path: path, Data: []byte(data), ACL: sdk.OpenACL()}
}

func set(path, data string) sdk.Op {
	return sdk.Op{Kind: sdk.OpSetData, Path: path, Data: []byte(data), Version: sdk.AnyVersion}
}

func remove(path string) sdk.Op {
	return sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion}
}

func setACL(path string, acl []sdk.ACL) sdk.Op {
	return sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: acl, Version: sdk.AnyVersion}
}

// do applies each operation as a transaction of its own.
func (w *tree) do(ops ...sdk.Op) {
	w.t.Helper()
	for _, op := range ops {
		check(w.t, w.session.Submit(context.Background(), 1, &op))
		var reply [1]sdk.Message
		if _, err := w.session.Next(context.Background(), reply[:]); err != nil || reply[0].Code != sdk.OK {
			w.t.Fatalf("%v %.40s: %v %v", op.Kind, op.Path, reply[0].Code, err)
		}
	}
}

// writeHistory writes changes of all kinds and sizes below /a and /b. It ends with a large transaction below /a, and a
// change below /b.
func (w *tree) writeHistory(seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	data := func() string {
		return []string{"", "text", "\xff\x00binary", `{"json":"<é>"}`, strings.Repeat("long", 5000)}[random.IntN(5)]
	}
	w.do(create("/a", ""), create("/b", ""), create("/a/"+strings.Repeat("é", 3000), "its path fits no message"))
	w.do(sdk.Op{Kind: sdk.OpCreate, Path: "/a/private", Data: []byte("secret"), ACL: closedACL})
	exists := map[string]bool{}
	for range 150 {
		path := []string{"/a/n", "/b/n", "/a/odd *.>%"}[random.IntN(3)] + fmt.Sprint(random.IntN(6))
		switch n := random.IntN(6); {
		case !exists[path]:
			exists[path] = true
			w.do(create(path, data()))
		case n == 0:
			exists[path] = false
			w.do(remove(path))
		case n == 1:
			w.do(setACL(path, sdk.OpenACL()))
		case n == 2:
			w.do(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{set(path, data()), set("/b", data()), set("/a", data())}})
		default:
			w.do(set(path, data()))
		}
	}
	large := sdk.Op{Kind: sdk.OpMulti}
	for i := range 300 {
		large.Ops = append(large.Ops, create(fmt.Sprint("/a/m", i), "x"))
	}
	w.do(large, set("/b", "last"))
}

// config returns the Config for all changes so far.
func (w *tree) config() Config {
	status, err := w.node.Status(w.t.Context())
	check(w.t, err)
	signer, err := message.SecretSigner("GROVE", "")
	check(w.t, err)
	return Config{
		Host: spaces.Hide(w.node), Format: message.Format{Prefix: "grove", Cluster: "c", Body: message.BodyRaw}, Signer: signer, Until: status.Zxid,
	}
}

// broker is a NATS server, and a connection to it.
type broker struct {
	t    testing.TB
	conn *nats.Conn
	js   jetstream.JetStream
}

func startBroker(t testing.TB, maxPayload int32) *broker {
	t.Helper()
	s, err := server.NewServer(&server.Options{
		DontListen: true, JetStream: true, StoreDir: t.TempDir(), JetStreamMaxStore: 1 << 40, MaxPayload: maxPayload, NoSigs: true, NoLog: true,
	})
	check(t, err)
	s.Start()
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	await(t, "the NATS server is ready", func() bool { return s.ReadyForConnections(time.Second) })
	conn, err := nats.Connect("", nats.InProcessServer(s), nats.Timeout(patience))
	check(t, err)
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(patience))
	check(t, err)
	return &broker{t, conn, js}
}

func (b *broker) stream() jetstream.Stream {
	b.t.Helper()
	stream, err := b.js.Stream(b.t.Context(), spec.Name)
	check(b.t, err)
	return stream
}

func (b *broker) fill(c Config) {
	b.t.Helper()
	check(b.t, Fill(b.t.Context(), b.conn, spec.Config(1), c))
}

// publishUntil runs a publisher until the stream has a message with the subject.
func (b *broker) publishUntil(c Config, subject string) {
	b.t.Helper()
	stream, err := publisher.EnsureStream(b.t.Context(), b.js, spec)
	check(b.t, err)
	ctx, cancel := context.WithCancel(b.t.Context())
	done := make(chan struct{})
	defer func() { cancel(); <-done }()
	go func() {
		defer close(done)
		_, err := new(publisher.Publisher).RunStream(ctx, publisher.Config{
			Host: c.Host, Filter: c.Filter, Format: c.Format, Snapshots: true, ProgressInterval: time.Hour, Ready: func() {}, Log: slog.New(slog.DiscardHandler),
		}, publisher.Target{Conn: b.conn, Sender: publisher.ConnSender{Conn: b.conn}, Stream: stream, Signer: c.Signer})
		if ctx.Err() == nil {
			b.t.Error("the publisher has ended: ", err)
		}
	}()
	reader := b.stream()
	await(b.t, subject, func() bool {
		_, err := reader.GetLastMsgForSubject(ctx, subject)
		return err == nil || b.t.Failed()
	})
}

// messages returns all messages of the stream.
func (b *broker) messages() (all []*jetstream.RawStreamMsg) {
	b.t.Helper()
	stream := b.stream()
	for state := stream.CachedInfo().State; uint64(len(all)) < state.Msgs; state.FirstSeq = all[len(all)-1].Sequence + 1 {
		msg, err := stream.GetMsg(b.t.Context(), state.FirstSeq, jetstream.WithGetMsgSubject(">"))
		check(b.t, err)
		all = append(all, msg)
	}
	return all
}

func (b *broker) subjects() string {
	var subjects []string
	for _, msg := range b.messages() {
		subjects = append(subjects, strings.TrimPrefix(msg.Subject, "grove."))
	}
	return strings.Join(subjects, " ")
}

func filterOf(t *testing.T, paths, kinds []string) publisher.Filter {
	filter, err := publisher.ParseFilter(paths, kinds)
	check(t, err)
	return filter
}

// editedHost is a host whose change log begins after floor. It calls edit for each transaction with changes that a feed
// returns, except for the feeds of closings. An error of edit ends the feed.
type editedHost struct {
	sdk.Host
	floor int64
	edit  func(*sdk.Transaction) error
}

func (h *editedHost) Status(ctx context.Context) (sdk.Status, error) {
	status, err := h.Host.Status(ctx)
	status.Floor = h.floor
	return status, err
}

func (h *editedHost) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	feed, err := h.Host.Follow(ctx, want)
	if err != nil || h.edit == nil || len(want.Kinds) > 0 {
		return feed, err
	}
	return editedFeed{feed, h.edit}, nil
}

type editedFeed struct {
	sdk.Feed
	edit func(*sdk.Transaction) error
}

func (f editedFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	n, err := f.Feed.Next(ctx, dst)
	for i := range n {
		if len(dst[i].Changes) == 0 {
			continue
		}
		if err := f.edit(&dst[i]); err != nil {
			return i, err
		}
	}
	return n, err
}
