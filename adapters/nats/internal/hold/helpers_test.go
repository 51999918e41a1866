package hold

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/backlog"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

const (
	hangTimeout = time.Minute // ends a wait that hangs
	never       = time.Hour
)

// users has the permissions that the tests try. Each password is "secret".
const users = `authorization { users: [
	{user: all, password: secret}
	{user: listed, password: secret, permissions: {
		publish: {allow: ["$JS.API.INFO", "$JS.API.STREAM.NAMES", "$JS.API.STREAM.INFO.GROVE", "$JS.*.STREAM.MSG.GET.GROVE",
			"$JS.API.CONSUMER.>", "$JS.ACK.>", "$JS.FC.>"], deny: "$JS.API.CONSUMER.*.GROVE.theirs"}
		subscribe: {allow: "_GROVE_PUSH.>"}}}
	{user: denied, password: secret, permissions: {publish: {deny: "$JS.API.>"}}}
]}`

// must returns v, and ends the test at an error.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.After(hangTimeout); !done(); {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatal("waited in vain: ", what)
		}
	}
}

// fixture is a resting server that diverts, and a change log with the changes 1 to 6: /a and /b are created, and then each
// is changed twice, in turn.
type fixture struct {
	*Holder
	t         *testing.T
	backlog   backlog.Config
	settings  embedded.Config
	server    *embedded.Server
	stop      func() // detaches and stops the server
	requested atomic.Int64

	logMu sync.Mutex // guards log
	log   bytes.Buffer
}

func newFixture(t *testing.T, adjust func(*fixture)) *fixture {
	f := &fixture{t: t, backlog: writeChanges(t)}
	file := filepath.Join(t.TempDir(), "users.conf")
	check(t, os.WriteFile(file, []byte(users), 0o600))
	f.settings = embedded.Config{
		Listen: "127.0.0.1:0", JetStream: true, StoreDir: t.TempDir(), Subject: "grove", UsersFile: file, Rest: true, Hold: true,
	}
	f.Holder = New(Config{
		Stream:    publisher.StreamSpec{Name: "GROVE", Prefix: "grove", MaxBytes: 1 << 30, Owned: true}.Config(1),
		Survey:    func(ctx context.Context) (*backlog.Index, error) { return backlog.Survey(ctx, f.backlog) },
		Requested: func() { f.requested.Add(1) },
		Log:       slog.New(slog.NewTextHandler(f, nil)),
	})
	f.delays = delays{guess: never, pass: never, refuse: never}
	if f.StandIn(true); adjust != nil {
		adjust(f)
	}
	f.start()
	t.Cleanup(func() { f.stop(); f.Close() })
	return f
}

func (f *fixture) Write(line []byte) (int, error) {
	f.logMu.Lock()
	defer f.logMu.Unlock()
	return f.log.Write(line)
}

func (f *fixture) hasLogged(text string) bool {
	f.logMu.Lock()
	defer f.logMu.Unlock()
	return bytes.Contains(f.log.Bytes(), []byte(text))
}

func (f *fixture) start() {
	f.server = must(embedded.Start(f.settings, slog.New(slog.DiscardHandler), nil))
	detach := must(f.Attach(f.server))
	f.stop = func() { detach(); f.server.Stop() }
}

func writeChanges(t *testing.T) backlog.Config {
	peer := simtest.Listen(t)
	node := must(core.Open(core.Config{ID: "n1", Dir: t.TempDir(), PeerListener: peer, MaxTimeout: never, Disk: disktest.New(), SegmentSize: 1 << 20}))
	t.Cleanup(func() { _ = node.Close() })
	await(t, "the node serves", func() bool {
		status, err := node.Status(t.Context())
		return err == nil && status.Serving && node.Level() == core.FeatureLevel
	})
	session := must(node.Open(t.Context(), sdk.Login{Timeout: never}))
	t.Cleanup(func() { _ = session.Close() })
	for i := range 6 {
		op := sdk.Op{Kind: sdk.OpSetData, Path: []string{"/a", "/b"}[i%2], Data: fmt.Append(nil, i+1), Version: sdk.AnyVersion}
		if i < 2 {
			op.Kind, op.ACL = sdk.OpCreate, sdk.OpenACL()
		}
		check(t, session.Submit(t.Context(), 1, &op))
		must(session.Next(t.Context(), make([]sdk.Message, 1)))
	}
	return backlog.Config{
		Host: node, Format: message.Format{Prefix: "grove", Cluster: "c", Body: message.BodyRaw},
		Signer: must(message.SecretSigner("GROVE", "")), Until: must(node.Status(t.Context())).Zxid,
	}
}

// connect returns a connection of a user, or with the name "login" one in a login account.
func (f *fixture) connect(user string, options ...nats.Option) (conn *nats.Conn) {
	options = append(options, nats.Timeout(hangTimeout), nats.NoReconnect(), nats.CustomInboxPrefix("_GROVE_PUSH"))
	if user == "login" {
		conn = must(must(f.server.TakeLoginAccount(true)).ConnectAsService(options...))
	} else {
		conn = must(natstest.Connect(f.server.NATS.ClientURL(), append(options, nats.UserInfo(user, "secret"))...))
	}
	f.t.Cleanup(conn.Close)
	return conn
}

func jetStream(conn *nats.Conn) jetstream.JetStream {
	return must(jetstream.New(conn, jetstream.WithDefaultTimeout(hangTimeout)))
}

// own returns a connection of the adapter.
func (f *fixture) own() jetstream.JetStream {
	conn := must(f.server.ConnectAsPublisher(nats.Timeout(hangTimeout), nats.NoReconnect()))
	f.t.Cleanup(conn.Close)
	return jetStream(conn)
}

// fill wakes the server and creates the stream.
func (f *fixture) fill() {
	f.t.Helper()
	check(f.t, f.server.Wake())
	check(f.t, backlog.Fill(f.t.Context(), f.own().Conn(), f.config.Stream, f.backlog))
}

// finish fills the stream, releases the requests, and publishes the change 7, of /a.
func (f *fixture) finish() {
	f.t.Helper()
	f.fill()
	check(f.t, f.Release(f.t.Context()))
	must(f.own().Publish(f.t.Context(), "grove.changed.a", []byte("7")))
}

// send publishes a request to JetStream, and returns the subscription that gets the answers.
func send(conn *nats.Conn, name, body string) *nats.Subscription {
	answers := must(conn.SubscribeSync(conn.NewInbox()))
	if err := conn.PublishRequest("$JS.API."+name, answers.Subject, []byte(body)); err != nil {
		panic(err)
	}
	return answers
}

// bodies collects the bodies of messages.
type bodies struct {
	mu   sync.Mutex // guards text
	text string
}

func (b *bodies) add(body []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.text += string(body)
}

// expect waits for the change 7, and compares the bodies.
func (b *bodies) expect(t *testing.T, who, want string) {
	t.Helper()
	var got string
	await(t, who+" gets the last change", func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		got = b.text
		return got != "" && got[len(got)-1] == '7'
	})
	if got != want {
		t.Errorf("%s got the changes %s, want %s", who, got, want)
	}
}
