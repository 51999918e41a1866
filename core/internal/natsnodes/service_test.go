package natsnodes

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/sdk"
)

// cluster is a tree with a second member, whose answer the test chooses.
type cluster struct {
	store   *store.Store
	answer  string
	down    bool
	replies chan sdk.Message
}

func (c *cluster) Ask(context.Context, string, string, time.Duration) (string, error) {
	if c.down {
		return "", errors.New("no answer")
	}
	return c.answer, nil
}

func (c *cluster) write(who sdk.Identity, op *sdk.Op) (code sdk.Code) {
	c.store.Update(func(m *fsm.Machine) {
		m.Zxid++
		_, code, _ = m.Tree.Write(tree.Stamp{Zxid: m.Zxid}, tree.Actor{Identities: []sdk.Identity{who}}, op, nil)
	})
	return code
}

// A cluster is also the session of the superuser.
func (c *cluster) Info() sdk.SessionInfo { return sdk.SessionInfo{} }
func (c *cluster) Close() error          { return nil }

func (c *cluster) Submit(_ context.Context, cookie uint64, op *sdk.Op) error {
	reply := sdk.Message{Cookie: cookie}
	if op.Kind != sdk.OpCloseSession {
		reply.Code = c.write(sdk.Super, op)
	}
	c.replies <- reply
	return nil
}

func (c *cluster) Next(ctx context.Context, dst []sdk.Message) (int, error) {
	select {
	case dst[0] = <-c.replies:
		return 1, nil
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// The publisher gets its identity when the last member is upgraded, and the nodes open when one goes back.
func TestUpgradeAndRollback(t *testing.T) {
	c := &cluster{store: store.New(feed.Limits{}), replies: make(chan sdk.Message, 1)}
	c.store.Update(func(m *fsm.Machine) {
		m.Level = 2
		m.Roster.Enrol([]sdk.Member{{ID: "n1", Addr: "a:1"}, {ID: "n2", Addr: "b:1"}})
	})
	s := New(Config{
		ID: "n1", Peers: c, Store: c.store, Leads: func() bool { return true }, Logger: slog.New(slog.DiscardHandler),
		Open: func(context.Context, sdk.Login) (sdk.Session, error) { return c, nil },
	})
	expect := func(when string, granted bool) {
		t.Helper()
		if err := s.CheckIdentity(t.Context()); (err == nil) != granted || err != nil && !errors.Is(err, sdk.CodeNoAuth) {
			t.Fatalf("%s: %v", when, err)
		}
	}
	expect("n2 runs 0.2.0", false)
	c.down = true
	expect("n2 restarts", false)
	c.down, c.answer = false, Answer
	expect("n2 is upgraded", true)

	paths := []string{sdk.GroveRoot, sdk.FrontendsRoot, root, root + "/hash"}
	for _, path := range paths {
		acl := []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "auth"}}}
		if code := c.write(Identity, &sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: acl}); code != sdk.OK {
			t.Fatal(path, code)
		}
	}
	writable := func(path string) bool {
		return c.write(sdk.Anyone, &sdk.Op{Kind: sdk.OpSetData, Path: path, Version: sdk.AnyVersion}) == sdk.OK
	}
	for _, c.down = range []bool{false, true} {
		if s.check(t.Context()); slices.ContainsFunc(paths, writable) {
			t.Fatalf("a node is open, and n2 is down: %t", c.down)
		}
	}
	c.down, c.answer = false, ""
	s.check(t.Context())
	for _, path := range paths {
		if writable(path) != (path != sdk.GroveRoot) {
			t.Errorf("after the rollback, %s is writable: %t", path, writable(path))
		}
	}
	expect("n2 has gone back", false)
}
