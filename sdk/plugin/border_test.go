package plugin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

func TestSessionCrossesInOrder(t *testing.T) {
	core := &fakeCore{}
	host, cut := connect(t, core)
	session, err := host.Open(t.Context(), sdk.Login{Timeout: 10 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	if want := (sdk.SessionInfo{ID: 7, Password: [16]byte{1, 2, 3}, Timeout: 10 * time.Second}); session.Info() != want {
		t.Fatalf("info %+v", session.Info())
	}
	const n = 2000
	go func() {
		for i := range uint64(n) {
			op := sdk.Op{Kind: sdk.OpExists, Path: fmt.Sprint("/", i), Watch: i%100 == 0, Data: []byte{}}
			if err := session.Submit(t.Context(), i, &op); err != nil {
				t.Errorf("submit %d: %v", i, err)
			}
		}
		if err := session.Submit(t.Context(), n, &sdk.Op{Kind: sdk.OpCloseSession}); err != nil {
			t.Errorf("close: %v", err)
		}
	}()
	cookie := uint64(0)
	for _, m := range collect(t, n+n/100+1, session.Next) {
		path := fmt.Sprint("/", cookie)
		switch {
		case m.Event != nil:
			if cookie%100 != 0 || m.Event.Path != path {
				t.Fatalf("event %+v before reply %d", m.Event, cookie)
			}
			continue
		case m.Cookie != cookie:
			t.Fatalf("reply %d, want %d", m.Cookie, cookie)
		case cookie < n && (m.Result.Path != path || m.Result.Data == nil):
			t.Fatalf("reply %d: %+v", cookie, m.Result)
		}
		cookie++
	}
	if _, err := session.Next(t.Context(), make([]sdk.Message, 1)); !errors.Is(err, sdk.ErrSessionClosed) {
		t.Fatalf("after the end: %v", err)
	}
	if err := cut(); core.sessions.Load() != 0 {
		t.Fatalf("%d sessions left open (%v)", core.sessions.Load(), err)
	}
}

func TestRequestsFailAsTheCoreSays(t *testing.T) {
	core := &fakeCore{
		opened:   func(sdk.Login) error { return fmt.Errorf("session 5: %w", sdk.ErrNoSession) },
		feedFrom: func(int64) (sdk.Feed, error) { return nil, &sdk.CompactedError{Floor: 42} },
	}
	host, _ := connect(t, core)
	if _, err := host.Open(t.Context(), sdk.Login{SessionID: 5}); !errors.Is(err, sdk.ErrNoSession) {
		t.Errorf("open: %v", err)
	}
	_, err := host.Follow(t.Context(), sdk.Following{From: 1})
	if compacted, ok := errors.AsType[*sdk.CompactedError](err); !ok || compacted.Floor != 42 {
		t.Errorf("follow: %v", err)
	}
	if now, err := host.Status(t.Context()); err != nil || now.Zxid != 99 || !now.Serving {
		t.Errorf("status: %+v %v", now, err)
	}
}

// A frontend that does not take its messages makes the core give out a window of them and no more, and gets all of
// them when it takes again.
func TestMessagesWaitForTheFrontend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core := &fakeCore{}
		host, cut := connect(t, core)
		session, err := host.Open(t.Context(), sdk.Login{})
		if err != nil {
			t.Fatal(err)
		}
		const n, size = 2000, 2000
		for i := range uint64(n) {
			if err := session.Submit(t.Context(), i, &sdk.Op{Kind: sdk.OpGetData, Version: size}); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if taken := core.taken.Load(); taken*size > messageWindow+batch*size+frameGoal || taken == 0 {
			t.Errorf("%d messages of %d bytes taken from the core, window is %d", taken, size, messageWindow)
		}
		for i, m := range collect(t, n, session.Next) {
			if m.Cookie != uint64(i) || len(m.Result.Data) != size {
				t.Fatalf("message %d: cookie %d, %d bytes", i, m.Cookie, len(m.Result.Data))
			}
		}
		_ = cut()
	})
}

func TestSubmitWaitsForTheCore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core := &fakeCore{hold: make(chan struct{})}
		host, cut := connect(t, core)
		session, err := host.Open(t.Context(), sdk.Login{})
		if err != nil {
			t.Fatal(err)
		}
		const n = 1000
		data, submitted := bytes.Repeat([]byte("x"), 1000), 0
		go func() {
			for range n {
				if err := session.Submit(t.Context(), 1, &sdk.Op{Kind: sdk.OpSetData, Data: data}); err != nil {
					t.Errorf("submit: %v", err)
				}
				submitted++
			}
		}()
		synctest.Wait()
		if submitted*1000 > submitWindow || submitted == 0 {
			t.Errorf("%d operations of 1000 bytes accepted, window is %d", submitted, submitWindow)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := session.Submit(ctx, 2, &sdk.Op{Kind: sdk.OpPing}); !errors.Is(err, context.Canceled) {
			t.Errorf("submit without room: %v", err)
		}
		close(core.hold)
		synctest.Wait()
		if got := core.got.Load(); got != n {
			t.Errorf("core got %d of %d", got, n)
		}
		_ = cut()
	})
}

func TestFeedCrossesWithBackPressure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n, size = 3000, 4000
		core := &fakeCore{}
		core.feedFrom = func(from int64) (sdk.Feed, error) {
			list := make([]sdk.Transaction, n)
			for i := range list {
				list[i] = sdk.Transaction{Zxid: from + 1 + int64(i), Changes: []sdk.Change{{Path: "/a", Data: make([]byte, size)}, {}}}
			}
			return &listFeed{core: core, list: list, end: &sdk.CompactedError{Floor: 5000}}, nil
		}
		host, cut := connect(t, core)
		feed, err := host.Follow(t.Context(), sdk.Following{From: 1000})
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if taken := core.taken.Load(); taken*size > feedWindow+batch*size+frameGoal || taken == 0 {
			t.Errorf("%d transactions of %d bytes taken, window is %d", taken, size, feedWindow)
		}
		for i, txn := range collect(t, n, feed.Next) {
			if txn.Zxid != 1001+int64(i) || len(txn.Changes) != 2 || len(txn.Changes[0].Data) != size || txn.Changes[1].Data != nil {
				t.Fatalf("transaction %d: %#x", i, txn.Zxid)
			}
		}
		if _, err := feed.Next(t.Context(), make([]sdk.Transaction, 1)); !errors.Is(err, sdk.ErrCompacted) {
			t.Errorf("end of the feed: %v", err)
		}
		_ = cut()
	})
}

func TestLargeReplyIsCutAndPutTogether(t *testing.T) {
	host, _ := connect(t, &fakeCore{})
	session, err := host.Open(t.Context(), sdk.Login{})
	if err != nil {
		t.Fatal(err)
	}
	const size = 9 << 20
	for i, kind := range []sdk.OpKind{sdk.OpPing, sdk.OpGetData, sdk.OpPing} {
		op := sdk.Op{Kind: kind}
		if kind == sdk.OpGetData {
			op.Version = size
		}
		if err := session.Submit(t.Context(), uint64(i), &op); err != nil {
			t.Fatal(err)
		}
	}
	got := collect(t, 3, session.Next)
	if got[0].Cookie != 0 || got[1].Cookie != 1 || got[2].Cookie != 2 || len(got[1].Result.Data) != size {
		t.Fatalf("got cookies %d %d %d and %d bytes", got[0].Cookie, got[1].Cookie, got[2].Cookie, len(got[1].Result.Data))
	}
}

// What a frontend gave up waiting for is undone by the core, whenever that gets round to it.
func TestOpenIsUndoneWhenNobodyWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked, answer := make(chan struct{}), make(chan struct{})
		core := &fakeCore{opened: func(sdk.Login) error { close(asked); <-answer; return nil }}
		host, cut := connect(t, core)
		ctx, cancel := context.WithCancel(t.Context())
		go func() { <-asked; cancel() }()
		if _, err := host.Open(ctx, sdk.Login{}); !errors.Is(err, context.Canceled) {
			t.Errorf("open: %v", err)
		}
		close(answer)
		synctest.Wait()
		if open := core.sessions.Load(); open != 0 {
			t.Errorf("%d sessions open that nobody knows", open)
		}
		_ = cut()
	})
}

func TestEndOfStreamClosesEverything(t *testing.T) {
	core := &fakeCore{}
	core.feedFrom = func(int64) (sdk.Feed, error) { return &listFeed{core: core}, nil }
	host, cut := connect(t, core)
	session, err := host.Open(t.Context(), sdk.Login{})
	if err != nil {
		t.Fatal(err)
	}
	feed, err := host.Follow(t.Context(), sdk.Following{})
	if err != nil {
		t.Fatal(err)
	}
	_ = cut()
	if s, f := core.sessions.Load(), core.feeds.Load(); s != 0 || f != 0 {
		t.Errorf("%d sessions and %d feeds left open", s, f)
	}
	if _, err := session.Next(t.Context(), make([]sdk.Message, 1)); !errors.Is(err, sdk.ErrSessionClosed) {
		t.Errorf("next: %v", err)
	}
	if err := session.Submit(t.Context(), 1, &sdk.Op{}); !errors.Is(err, sdk.ErrSessionClosed) {
		t.Errorf("submit: %v", err)
	}
	if _, err := feed.Next(t.Context(), make([]sdk.Transaction, 1)); err == nil {
		t.Error("feed goes on")
	}
	if _, err := host.Open(t.Context(), sdk.Login{}); !errors.Is(err, sdk.ErrNotServing) {
		t.Errorf("open: %v", err)
	}
}

func TestClosedSessionIsClosedInTheCore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core := &fakeCore{}
		core.feedFrom = func(int64) (sdk.Feed, error) { return &listFeed{core: core}, nil }
		host, cut := connect(t, core)
		session, err := host.Open(t.Context(), sdk.Login{})
		if err != nil {
			t.Fatal(err)
		}
		feed, err := host.Follow(t.Context(), sdk.Following{})
		if err != nil {
			t.Fatal(err)
		}
		for range 2 { // twice does no harm
			if err := errors.Join(session.Close(), feed.Close()); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if s, f := core.sessions.Load(), core.feeds.Load(); s != 0 || f != 0 {
			t.Errorf("%d sessions and %d feeds open in the core", s, f)
		}
		if len(host.calls) != 0 {
			t.Errorf("%d calls remembered", len(host.calls))
		}
		_ = cut()
	})
}

func TestFaultyPluginIsCutOff(t *testing.T) {
	open := &pluginpb.Frame_Open{Open: &pluginpb.Open{}}
	submit := &pluginpb.Frame_Submit{Submit: &pluginpb.Submit{Op: &pluginpb.Op{Data: make([]byte, submitWindow)}}}
	for name, test := range map[string]struct {
		frames []*pluginpb.Frame
		want   string
	}{
		"id twice":       {[]*pluginpb.Frame{{Id: 1, Body: open}, {Id: 1, Body: open}}, "id 1 after the id 1"},
		"id backwards":   {[]*pluginpb.Frame{{Id: 9, Body: open}, {Id: 8, Body: open}}, "id 8 after the id 9"},
		"window ignored": {[]*pluginpb.Frame{{Id: 1, Body: open}, {Id: 1, Body: submit}, {Id: 1, Body: submit}, {Id: 1, Body: submit}}, "window is"},
	} {
		t.Run(name, func(t *testing.T) {
			up := make(chan *pluginpb.Packet, 1)
			var frames [][]byte
			for _, frame := range test.frames {
				encoded, err := encode(frame)
				if err != nil {
					t.Fatal(err)
				}
				frames = append(frames, encoded)
			}
			for packet := range pack(frames) {
				up <- packet
			}
			core := &fakeCore{hold: make(chan struct{})}
			down := make(chan *pluginpb.Packet, 100)
			err := newBorder(&end{out: down, in: up, cut: t.Context().Done()}, core, &traffic{}, nil).run(t.Context())
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("border ended with %v, want %q", err, test.want)
			}
			if open := core.sessions.Load(); open != 0 {
				t.Errorf("%d sessions left open", open)
			}
		})
	}
}

// Operations and replies of several windows cross one by one, with a frame of credit for a quarter of a window only.
func TestSessionsGiveCreditInPortions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host, cut, b := connectBorder(t, &fakeCore{})
		session, err := host.Open(t.Context(), sdk.Login{})
		if err != nil {
			t.Fatal(err)
		}
		const n, size = 1000, 1000
		up, down := host.calls[1].up, b.find(1).down
		var upCredits, downCredits int
		for i := range uint64(n) {
			upBefore, downBefore := up.free, down.free
			if err := session.Submit(t.Context(), i, &sdk.Op{Kind: sdk.OpSetData, Data: make([]byte, size)}); err != nil {
				t.Fatal(err)
			}
			collect(t, 1, session.Next)
			synctest.Wait()
			if up.free >= upBefore {
				upCredits++
			}
			if down.free >= downBefore {
				downCredits++
			}
		}
		if want := n * size / (256 << 10 / 4); min(upCredits, downCredits) < want || max(upCredits, downCredits) > want+1 {
			t.Errorf("%d credits for operations and %d for replies, want about %d", upCredits, downCredits, want)
		}
		_ = cut()
	})
}

// askedCore is a host that reports what a reader has asked for, and refuses it.
type askedCore struct {
	sdk.UnimplementedHost
	asked chan sdk.Following
}

func (c askedCore) Follow(_ context.Context, want sdk.Following) (sdk.Feed, error) {
	c.asked <- want
	return nil, sdk.ErrNotServing
}

// The core learns the plugin's filter, and whether it wants details.
func TestFollowingReachesTheCore(t *testing.T) {
	core := askedCore{asked: make(chan sdk.Following, 1)}
	host, cut := connect(t, core)
	defer func() { _ = cut() }()
	for _, want := range []sdk.Following{
		{}, {Backpressure: true}, {RightsAfter: new(int64)}, {WholeBelow: "/a"},
		{From: 7, Paths: []string{"/a/**"}, Kinds: []sdk.ChangeKind{sdk.Deleted}, Details: true},
	} {
		if _, err := host.Follow(t.Context(), want); err == nil {
			t.Fatal("the refusal got lost")
		}
		if got := <-core.asked; !reflect.DeepEqual(got, want) {
			t.Errorf("the core is asked for %+v, want %+v", got, want)
		}
	}
}

// identityCore is a host that reports for whom a feed or a snapshot is asked, and refuses it.
type identityCore struct {
	sdk.UnimplementedHost
	asked chan []sdk.Identity
}

func (c identityCore) FollowAs(_ context.Context, who []sdk.Identity, _ sdk.Following) (sdk.Feed, error) {
	c.asked <- who
	return nil, sdk.ErrNotServing
}

func (c identityCore) SnapshotAs(_ context.Context, who []sdk.Identity, _ string) (sdk.Snapshot, error) {
	c.asked <- who
	return nil, sdk.ErrNotServing
}

// The identities reach the core, also when there are none. A core that cannot limit its feed does not show everything.
func TestIdentitiesReachTheCore(t *testing.T) {
	core := identityCore{asked: make(chan []sdk.Identity, 2)}
	host, cut := connect(t, core)
	defer func() { _ = cut() }()
	for _, who := range [][]sdk.Identity{nil, {{Scheme: "digest", ID: "ann:hash"}}} {
		_, feedErr := host.FollowAs(t.Context(), who, sdk.Following{})
		_, snapshotErr := host.SnapshotAs(t.Context(), who, "/")
		if !errors.Is(feedErr, sdk.ErrNotServing) || !errors.Is(snapshotErr, sdk.ErrNotServing) {
			t.Fatal(feedErr, snapshotErr)
		}
		if feed, snapshot := <-core.asked, <-core.asked; !slices.Equal(feed, who) || !slices.Equal(snapshot, who) {
			t.Errorf("the core is asked for %v and %v, want %v", feed, snapshot, who)
		}
	}
	plain, cutPlain := connect(t, askedCore{})
	defer func() { _ = cutPlain() }()
	if _, err := plain.FollowAs(t.Context(), nil, sdk.Following{}); !errors.Is(err, sdk.CodeUnimplemented) {
		t.Errorf("a core without the method: %v", err)
	}
}

// A plugin learns where to go on after transactions that no frame can hold.
func TestTransactionsBeyondAFrameBecomeAGap(t *testing.T) {
	if testing.Short() {
		t.Skip("it encodes 97 MiB")
	}
	change := sdk.Change{Kind: sdk.Changed, Path: "/a", Data: make([]byte, 1<<20)}
	list := []sdk.Transaction{
		{Zxid: 7, Changes: []sdk.Change{change}},
		{Zxid: 9, Changes: slices.Repeat([]sdk.Change{change}, maxFrame/len(change.Data))},
	}
	if encoded, err := encodeOrGap(1, list[:1]); err != nil || len(encoded) < len(change.Data) {
		t.Errorf("a transaction that fits gets %d bytes and the error %v", len(encoded), err)
	}
	var gap *sdk.CompactedError
	if _, err := encodeOrGap(1, list); !errors.As(err, &gap) || gap.Floor != 9 {
		t.Errorf("the plugin gets the error %v", err)
	}
}

// changedRights is a host, and its feed, whose reader has other rights.
type changedRights struct{ identityCore }

func (c changedRights) FollowAs(context.Context, []sdk.Identity, sdk.Following) (sdk.Feed, error) {
	return c, nil
}

func (changedRights) Next(context.Context, []sdk.Transaction) (int, error) {
	return 0, errors.Join(sdk.ErrRightsChanged, &sdk.CompactedError{Floor: 9})
}

func (changedRights) Close() error { return nil }

func TestChangedRightsReachThePlugin(t *testing.T) {
	host, _ := connect(t, changedRights{})
	feed, err := host.FollowAs(t.Context(), nil, sdk.Following{RightsAfter: new(int64)})
	if err != nil {
		t.Fatal(err)
	}
	defer feed.Close()
	_, err = feed.Next(t.Context(), make([]sdk.Transaction, 1))
	if gap, ok := errors.AsType[*sdk.CompactedError](err); !ok || gap.Floor != 9 || !errors.Is(err, sdk.ErrRightsChanged) {
		t.Errorf("the feed ends with %v", err)
	}
}

func TestSnapshotCrossesToItsEnd(t *testing.T) {
	core := &fakeCore{}
	host, cut := connect(t, core)
	const nodes = 5000
	snapshot, err := host.Snapshot(t.Context(), fmt.Sprint("/", nodes))
	if err != nil {
		t.Fatal(err)
	}
	if snapshot.Zxid() != 77 {
		t.Errorf("snapshot is of %d", snapshot.Zxid())
	}
	for i, c := range collect(t, nodes, snapshot.Next) {
		if want := fmt.Sprint("/", nodes-i); c.Path != want || len(c.Data) != 1000 {
			t.Fatalf("node %d is %s, %d bytes", i, c.Path, len(c.Data))
		}
	}
	if n, err := snapshot.Next(t.Context(), make([]sdk.Change, 1)); n != 0 || err != io.EOF {
		t.Errorf("after the end: %d, %v", n, err)
	}
	if err := snapshot.Close(); err != nil {
		t.Error(err)
	}
	if _, err := host.Snapshot(t.Context(), "/none"); !errors.Is(err, sdk.CodeNoNode) {
		t.Errorf("snapshot of nothing: %v", err)
	}
	if err := cut(); core.feeds.Load() != 0 {
		t.Errorf("%d snapshots left open (%v)", core.feeds.Load(), err)
	}
}

// A plugin that does not read its snapshot has no more than its window of it sent to it.
func TestSnapshotWaitsForThePlugin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core := &fakeCore{}
		host, cut := connect(t, core)
		snapshot, err := host.Snapshot(t.Context(), "/50000")
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		const most = (feedWindow+frameGoal)/1000 + 2*batch
		if taken := core.taken.Load(); taken == 0 || taken > most {
			t.Errorf("%d nodes taken for one who takes none, at most %d", taken, most)
		}
		if err := snapshot.Close(); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		if open := core.feeds.Load(); open != 0 {
			t.Errorf("%d snapshots open after Close", open)
		}
		_ = cut()
	})
}

// accountsCore has one user, whose rights change once.
type accountsCore struct {
	fakeCore
	refusal error
	changed chan struct{}
	waiting atomic.Int64
}

var newRights = sdk.Rights{
	Version: 3, Admin: true, SpaceRemoved: 7, Changes: 9,
	Subtrees: []sdk.SubtreePerm{{Path: "/", Perms: sdk.PermAll}, {Path: "/team", Perms: sdk.PermRead}},
}

func (c *accountsCore) LogIn(_ context.Context, given sdk.Credentials) ([]sdk.Identity, error) {
	return []sdk.Identity{{Scheme: "given", ID: fmt.Sprint(given)}}, c.refusal
}

func (c *accountsCore) AwaitRights(ctx context.Context, _ []sdk.Identity, _ uint64) (sdk.Rights, error) {
	c.waiting.Add(1)
	defer c.waiting.Add(-1)
	select {
	case <-c.changed:
		return newRights, nil
	case <-ctx.Done():
		return sdk.Rights{}, ctx.Err()
	}
}

func TestLoginCrossesWithItsErrors(t *testing.T) {
	given := sdk.Credentials{User: "al\xffice", Secret: "secret", Frontend: gateName, Address: "192.0.2.1", AccountsOnly: true}
	for _, refusal := range []error{nil, sdk.ErrWrongLogin, sdk.ErrTooManyLogins, sdk.ErrNoAccount, sdk.ErrRevoked, sdk.ErrNotServing} {
		host, _ := connect(t, &accountsCore{refusal: refusal})
		who, err := sdk.LogIn(t.Context(), host, given)
		if !errors.Is(err, refusal) || (who == nil) != (err != nil) || err == nil && who[0].ID != fmt.Sprint(given) {
			t.Errorf("%v, %v; want the error %v", who, err, refusal)
		}
	}
}

// Clients with the same login share one request, which ends with the last of them.
func TestManyClientsAwaitTheirRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core := &accountsCore{changed: make(chan struct{})}
		host, cut := connect(t, core)
		defer cut()
		leaving, leave := context.WithCancel(t.Context())
		var clients sync.WaitGroup
		await := func(ctx context.Context, user int) {
			clients.Go(func() {
				rights, err := host.AwaitRights(ctx, []sdk.Identity{{Scheme: sdk.SchemeSASL, ID: fmt.Sprint(user)}}, 1)
				if !errors.Is(err, ctx.Err()) || err == nil && !reflect.DeepEqual(rights, newRights) {
					t.Errorf("%v, %v", rights, err)
				}
			})
		}
		for user := range 100 {
			await(leaving, user)
			await(t.Context(), 0)
		}
		if synctest.Wait(); core.waiting.Load() != 100 {
			t.Errorf("100 users have %d requests", core.waiting.Load())
		}
		leave()
		if synctest.Wait(); core.waiting.Load() != 1 {
			t.Errorf("the last user has %d requests", core.waiting.Load())
		}
		close(core.changed)
		clients.Wait()
	})
}

// gatedCore is a fakeCore with a budget of 8 MiB.
type gatedCore struct {
	fakeCore
	budget  *budget.Budget
	refused chan string
}

type gatedClient struct {
	*budget.Account
	core *gatedCore
}

func newGatedCore(t *testing.T) *gatedCore {
	c := &gatedCore{budget: budget.New(8 << 20), refused: make(chan string, 1)}
	go c.budget.Run(t.Context())
	return c
}

func (c *gatedCore) Admit(_, address string, disconnect func(error)) sdk.Client {
	return gatedClient{c.budget.Open(address, disconnect), c}
}

func (c gatedClient) Hold() sdk.Hold { return c.Account.Hold() }
func (c gatedClient) MaxWrite() int  { return 0 }

func (c gatedClient) RefuseLarge(who []sdk.Identity, op *sdk.Op) *sdk.Rejection {
	c.core.refused <- fmt.Sprint(who[0].ID, " ", op.Kind, " ", op.Path)
	return nil
}

func openGated(t *testing.T, host sdk.Host) sdk.Session {
	t.Helper()
	session, err := host.Open(t.Context(), sdk.Login{})
	if err != nil {
		t.Fatal(err)
	}
	return session
}

// endOf reads a session until it ends, or for a minute.
func endOf(t *testing.T, session sdk.Session) error {
	defer time.AfterFunc(time.Minute, func() { _ = session.Close() }).Stop()
	for {
		if _, err := session.Next(t.Context(), make([]sdk.Message, 8)); err != nil {
			return err
		}
	}
}

func TestTheGateEndsOnlyTheSessionThatHoldsTooMuchAtTheBorder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const reason = "replies and events that it has not read"
		core := newGatedCore(t)
		host, _ := connect(t, core)
		greedy, other := openGated(t, host), openGated(t, host)
		// The event fills the window.
		_ = greedy.Submit(t.Context(), 0, &sdk.Op{Watch: true, Path: strings.Repeat("x", 1<<20), Version: 5 << 20})
		time.Sleep(2 * time.Second)
		if err := endOf(t, greedy); !errors.Is(err, sdk.ErrSessionClosed) || !strings.Contains(err.Error(), reason) {
			t.Errorf("the session has ended with %q, want %q", err, reason)
		}
		_ = other.Submit(t.Context(), 0, &sdk.Op{Version: 1 << 20})
		collect(t, 1, other.Next)
		if synctest.Wait(); core.budget.Used(sdk.ForReply)+core.budget.Used(sdk.ForWork) != 0 {
			t.Error("the border still holds memory")
		}
	})
}

func TestASessionThatTheServerDelaysHasNotStalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core := newGatedCore(t)
		core.hold = make(chan struct{})
		host, _ := connect(t, core)
		session := openGated(t, host)
		_ = session.Submit(t.Context(), 0, &sdk.Op{})
		_ = session.Submit(t.Context(), 0, &sdk.Op{Data: make([]byte, 5<<20)})
		time.Sleep(5 * time.Second)
		if held := core.budget.Used(sdk.ForWork); held != 5<<20 {
			t.Errorf("the operation that waits counts with %d bytes", held)
		}
		close(core.hold)
		collect(t, 2, session.Next)
	})
}

func TestTheGateEndsAPluginThatStallsInALargeFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up := make(chan *pluginpb.Packet, 5)
		for range cap(up) {
			up <- &pluginpb.Packet{Frames: [][]byte{make([]byte, 1<<20)}, More: true}
		}
		b, why := newBorder(&end{in: up, cut: t.Context().Done()}, newGatedCore(t), &traffic{}, nil), make(chan error, 1)
		b.abort = func(err error) { why <- err }
		go b.run(t.Context())
		if err := <-why; !errors.Is(err, sdk.ErrOverwhelmed) {
			t.Errorf("the stream has ended with %v", err)
		}
	})
}

func TestARefusalForSizeCrossesTheBorder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core := newGatedCore(t)
		host, _ := connect(t, core)
		refusal := host.Admit("", "", nil).RefuseLarge([]sdk.Identity{{Scheme: "sasl", ID: "ann"}}, &sdk.Op{Kind: sdk.OpSetData, Path: "/a"})
		if got := <-core.refused; got != "ann setData /a" || refusal.Reason != sdk.ReasonTooLarge {
			t.Errorf("the gate is told %q, and the frontend %v", got, refusal)
		}
	})
}
