package nats_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/mirror"
	"github.com/grove-coordination/grove/sdk/mirror/natsmirror"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// keptCopy is a copy of a subtree that runs until its test ends.
type keptCopy struct {
	t         *testing.T
	nodes     atomic.Value // PATH=DATA for each node, with the first bytes of the data
	snapshots atomic.Int64
	ended     context.Context // its cause is the error of Keep
	stop      context.CancelFunc
}

func keepCopy(t *testing.T, conn *client.Conn, root string) *keptCopy {
	return keepSource(t, natsmirror.Source(conn, ""), root)
}

func keepSource(t *testing.T, source mirror.Source, root string) *keptCopy {
	ctx, stop := context.WithCancel(t.Context())
	ended, end := context.WithCancelCause(context.Background())
	c := &keptCopy{t: t, ended: ended, stop: stop}
	go func() {
		end(mirror.Keep(ctx, source, root, func(u mirror.Update) error {
			if u.Fresh {
				c.snapshots.Add(1)
			}
			var nodes []string
			for _, path := range slices.Sorted(maps.Keys(u.Nodes)) {
				nodes = append(nodes, fmt.Sprintf("%s=%.4s", path, u.Nodes[path]))
			}
			c.nodes.Store(strings.Join(nodes, " "))
			return nil
		}))
	}()
	t.Cleanup(func() { <-ended.Done() })
	return c
}

func (c *keptCopy) shows(want string) {
	c.t.Helper()
	await(c.t, fmt.Sprintf("the copy is %q", want), func() bool { return c.nodes.Load() == want || c.ended.Err() != nil })
	if c.ended.Err() != nil {
		c.t.Fatalf("the copy has ended as %q: %v", c.nodes.Load(), context.Cause(c.ended))
	}
}

// continuation takes a snapshot, and returns the request to follow that continues it, without the closing brace.
func continuation(t *testing.T, conn *client.Conn, root string) string {
	t.Helper()
	reply, _ := ask(t, conn, snapshotSubject, fmt.Sprintf(`{"path":%q}`, root))
	request, err := json.Marshal(reply["follow"])
	if err != nil || reply["follow"] == nil {
		t.Fatalf("the snapshot is %v: %v", reply, err)
	}
	return strings.TrimSuffix(string(request), "}")
}

var forStranger = []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: sdk.SchemeSASL, ID: "stranger"}}}

func TestCopyWithEveryLogin(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, map[string]any{"users": []string{"cat:" + password}})
		o.do(access.Request{Do: access.ChangeAccount, Name: "ann", Identities: []sdk.Identity{{Scheme: "ip", ID: "127.0.0.1"}}})
		limitedTo := func(path string) string {
			token, _ := o.addToken("ann", &access.Limit{Grants: []access.Grant{{Path: path, Perms: access.Perms(sdk.PermRead)}}})
			return token
		}
		token, _ := o.addToken("ann", nil)
		o.write("/open", "")
		for _, root := range []string{"/red", "/open"} {
			o.write(root+"/é .%", "1")
			o.super.do(sdk.Op{Kind: sdk.OpCreate, Path: root + "/key", Data: []byte("key"), ACL: forStranger})
		}
		copies := map[*keptCopy]string{
			keepCopy(t, o.connect("cat"), "/open"):                 "/open= /open/key= /open/é .%=",
			keepCopy(t, o.connect("ann"), "/open"):                 "/open= /open/é .%=",
			keepCopy(t, o.connect(limitedTo("/red/é .%")), "/red"): "/red/é .%=",
		}
		for _, login := range []string{"ann", token, limitedTo("/red"), ""} {
			copies[keepCopy(t, o.connect(login), "/red")] = "/red= /red/é .%="
		}
		for c, want := range copies {
			c.shows(want + "1")
		}
		for _, path := range []string{"/redder", "/red/key", "/open/key", "/red/é .%", "/open/é .%"} {
			o.write(path, "\xff")
		}
		for c, want := range copies {
			c.shows(want + "\xff")
		}
	})
}

func TestCopyFollowsRights(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openWithoutTeams(t, feed.Limits{})
		o.addTeam("ann", "red") // with one space, its owner has the same sdk.Rights as an administrator
		o.serve(map[string]any{"jetstream": false})
		o.write("/red/a", "1")
		c := keepCopy(t, o.connect("ann"), "/red")
		c.shows("/red= /red/a=1")
		o.super.do(sdk.Op{Kind: sdk.OpSetACL, Path: "/red/a", ACL: forStranger})
		c.shows("/red=")
		o.do(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{access.AdminRole}})
		c.shows("/red= /red/a=1")
		o.do(access.Request{Do: access.ChangeAccount, Name: "ann", RemoveRoles: []string{access.AdminRole}})
		c.shows("/red=")
		o.do(access.Request{Do: access.ChangeAccount, Name: "ann", RemoveRoles: []string{"red.owner"}})
		c.shows("")
		o.write("/red", "2")
		o.do(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{"red.owner"}})
		c.shows("/red=2")
	})
}

// Neither another team's new space, nor a new connection, nor a body of JSON costs a snapshot.
func TestCopyContinuesUntilItsLoginEnds(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, map[string]any{"body": "json"})
		token, id := o.addToken("ann", nil)
		conn := connect(t, o.url, client.Token(token), client.ReconnectWait(time.Millisecond))
		c := keepCopy(t, conn, "/red")
		c.shows("/red=")
		o.addTeam("cat", "green")
		if err := conn.ForceReconnect(); err != nil {
			t.Fatal(err)
		}
		o.write("/red/a", "1")
		c.shows("/red= /red/a=1")
		o.super.do(sdk.Op{Kind: sdk.OpDelete, Path: "/red/a"})
		c.shows("/red=")
		if n := c.snapshots.Load(); n != 1 {
			t.Errorf("the copy has taken %d snapshots", n)
		}
		o.do(access.Request{Do: access.RevokeToken, Name: id})
		await(t, "the copy ends", func() bool { return c.ended.Err() != nil })
		if err := context.Cause(c.ended); !errors.Is(err, sdk.CodeAuthFailed) {
			t.Errorf("the copy has ended with: %v", err)
		}
	})
}

// Copies take turns with their snapshots of two pages, and get changes while other requests wait in all 32 places.
func TestCopySharesItsLogin(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		conn := o.connect("ann")
		for range 32 {
			if err := conn.PublishRequest("grove-service.follow", "unread", []byte(`{"wait_ms":30000,"subject":"none"}`)); err != nil {
				t.Fatal(err)
			}
		}
		if p := follow(t, conn, ``); p.Error.Code != sdk.CodeSystemError {
			t.Errorf("a request that is not a copy's gets %+v", p)
		}
		if p := follow(t, conn, `%s,"wait_ms":30000}`, continuation(t, conn, "/red")); p.After == "" {
			t.Fatalf("the request of a copy gets %+v", p)
		}
		o.write("/red", strings.Repeat("x", 300<<10))
		o.write("/red/a", strings.Repeat("y", 300<<10))
		var copies []*keptCopy
		for range 8 {
			copies = append(copies, keepCopy(t, conn, "/red"))
		}
		for _, c := range copies {
			c.shows("/red=xxxx /red/a=yyyy")
		}
		o.write("/red/a", "1")
		for _, c := range copies {
			c.shows("/red=xxxx /red/a=1")
		}
	})
}

// interruptedReads is a server that calls a function once, when it next opens a feed or a snapshot for a login.
type interruptedReads struct {
	*core.Node
	next atomic.Pointer[func()]
}

func (h *interruptedReads) interrupt() {
	if f := h.next.Swap(nil); f != nil {
		(*f)()
	}
}

func (h *interruptedReads) FollowAs(ctx context.Context, who []sdk.Identity, want sdk.Following) (sdk.Feed, error) {
	h.interrupt()
	return h.Node.FollowAs(ctx, who, want)
}

func (h *interruptedReads) SnapshotAs(ctx context.Context, who []sdk.Identity, path string) (sdk.Snapshot, error) {
	h.interrupt()
	return h.Node.SnapshotAs(ctx, who, path)
}

// AwaitRights never reports a change to a caller that waits, like a server whose report is late.
func (h *interruptedReads) AwaitRights(ctx context.Context, who []sdk.Identity, known uint64) (sdk.Rights, error) {
	if known != 0 {
		<-ctx.Done()
		return sdk.Rights{}, ctx.Err()
	}
	return h.Node.AwaitRights(ctx, who, known)
}

// A role that is missing during one request must not make a copy skip what it may read before and after.
func TestCopyMissesNothingWhileARoleIsAway(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openWithoutTeams(t, feed.Limits{})
		o.addTeam("ann", "red")
		o.addTeam("ben", "green") // so ann cannot be an administrator, and only the digest shows the change
		host := &interruptedReads{Node: o.node}
		_, o.url = embeddedAdapter(t, host, map[string]any{"jetstream": false})
		conn := o.connect("ann")
		request, sub := continuation(t, conn, "/red"), subscribe(t, conn, "grove.*.red.a")
		o.write("/blue", "outside the subtree")
		o.write("/red/a", "1")
		heard(t, sub) // so the relay has opened its feed
		revoke := func() {
			o.do(access.Request{Do: access.ChangeAccount, Name: "ann", RemoveRoles: []string{"red.owner"}})
		}

		host.next.Store(&revoke)
		after := follow(t, conn, "%s}", request).After
		o.do(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{"red.owner"}})
		if got := follow(t, conn, `%s,"after":%q}`, request, after).lines(); !slices.Equal(got, []string{"grove.created.red.a=1"}) {
			t.Errorf("with the role again: %q", got)
		}
		host.next.Store(&revoke)
		if p := askPage(t, conn, snapshotSubject, `{"path":"/red"}`); !strings.Contains(p.Error.Text, "have changed") {
			t.Errorf("the snapshot is %+v", p)
		}
	})
}

// hangingMember is a server at which each question for the status reaches its deadline, while hangs is set.
type hangingMember struct {
	*core.Node
	hangs atomic.Bool
}

func (h *hangingMember) Status(ctx context.Context) (sdk.Status, error) {
	if _, limited := ctx.Deadline(); limited && h.hangs.Load() {
		return sdk.Status{}, context.DeadlineExceeded
	}
	return h.Node.Status(ctx)
}

func TestCopyLeavesAMemberThatHangs(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openWithoutTeams(t, feed.Limits{})
		o.addTeam("ann", "red")
		host := &hangingMember{Node: o.node}
		_, o.url = embeddedAdapter(t, host, map[string]any{"jetstream": false})
		conn := o.connect("ann")
		keepCopy(t, conn, "/red").shows("/red=")
		host.hangs.Store(true)
		o.write("/red", "1")
		await(t, "the connection ends", conn.IsClosed)
	})
}

func TestCopyRequestsThatFail(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		conn := openTeams(t, nil).connect("ann")
		request := continuation(t, conn, "/red")
		for body, want := range map[string]sdk.Code{
			request + `,"after":"9000000000000000000"}`: sdk.CodeConnectionLoss, // this member is behind the copy
			request + `,"path":"red"}`:                  sdk.CodeBadArguments,
			request + `,"path":""}`:                     sdk.CodeBadArguments,
			request + `,"rights":""}`:                   sdk.CodeBadArguments,
			`{"path":"/red","rights":"1"}`:              sdk.CodeBadArguments,
		} {
			if p := follow(t, conn, "%s", body); p.Error.Code != want {
				t.Errorf("%s: %+v", body, p)
			}
		}
	})
}

// setAll writes one value of some bytes to many nodes, in one transaction that ends outside /open/in and /red/in.
func (o *teams) setAll(root string, nodes, bytes int, value string) {
	ops := make([]sdk.Op, nodes+1)
	for i := range ops {
		ops[i] = sdk.Op{Kind: sdk.OpPut, Path: fmt.Sprint(root, "/in/", i), Data: []byte(strings.Repeat(value, bytes))}
	}
	ops[nodes].Path = root + "/out"
	o.super.do(sdk.Op{Kind: sdk.OpMulti, Ops: ops})
}

// firstBytes returns the different first bytes of the nodes' data.
func firstBytes(nodes map[string][]byte) string {
	found := map[string]bool{}
	for _, data := range nodes {
		found[fmt.Sprintf("%.1s", data)] = true
	}
	return strings.Join(slices.Sorted(maps.Keys(found)), "")
}

// The program is busy during some transactions. They end outside the copy, and JSON makes one larger than any reply.
func TestCopyShowsWholeTransactions(t *testing.T) {
	for login, root := range map[string]string{"ann": "/red", "cat": "/open"} {
		natstest.Run(t, func(t *testing.T) {
			o := openTeams(t, map[string]any{"users": []string{"cat:" + password}})
			o.write("/open", "")
			o.setAll(root, 600, 1, "\x01")
			var latest atomic.Pointer[mirror.Update]
			ctx, stop := context.WithTimeout(t.Context(), time.Minute)
			defer stop()
			err := mirror.Keep(ctx, natsmirror.Source(o.connect(login), ""), root+"/in", func(u mirror.Update) error {
				got, former := firstBytes(u.Nodes), latest.Swap(&u)
				switch {
				case len(got) != 1:
					return fmt.Errorf("an update mixes the values %q", got)
				case former == nil:
					o.setAll(root, 600, 1400, "\x02")
					o.setAll(root, 600, 1, "\x03")
				case u.Fresh || u.Zxid <= former.Zxid:
					return fmt.Errorf("zxid %d follows %d, and fresh is %v", u.Zxid, former.Zxid, u.Fresh)
				case got == "\x03":
					stop()
				}
				return nil
			})
			if !errors.Is(err, context.Canceled) {
				t.Errorf("%s: %v", login, err)
			}
		})
	}
}

// The libraries of release 0.8.0 show each reply as one update.
func TestReplyToACopyEndsWithATransaction(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.setAll("/red", 10, 1, "0")
		conn := o.connect("ann")
		request := continuation(t, conn, "/red/in")
		for _, bytes := range []int{20_000, 20_000, 20_000, 80_000} {
			o.setAll("/red", 10, bytes, "1")
		}
		after := ""
		for i, want := range []int{20, 10, 10} {
			p := follow(t, conn, "%s%s}", request, after)
			if len(p.Messages) != want || p.Current != (i == 2) {
				t.Fatalf("reply %d has %d messages, want %d; current is %v", i, len(p.Messages), want, p.Current)
			}
			after = fmt.Sprintf(`,"after":%q`, p.After)
		}
	})
}

// A later ACL hides the node's earlier changes too, so the first reply would have a transaction without that node.
func TestCopyThatIsBehindAnACLGetsAGap(t *testing.T) {
	for name, hide := range map[string][]sdk.Op{
		"closed":   {{Kind: sdk.OpSetACL, Path: "/red/in/0", ACL: forStranger}},
		"replaced": {{Kind: sdk.OpDeleteTree, Path: "/red/in/0"}, {Kind: sdk.OpCreate, Path: "/red/in/0", ACL: forStranger}},
	} {
		natstest.Run(t, func(t *testing.T) {
			o := openTeams(t, nil)
			o.setAll("/red", 10, 1, "0")
			conn := o.connect("ann")
			request, beside := continuation(t, conn, "/red/in"), continuation(t, conn, "/red/in/1")
			plain := fmt.Sprintf(`{"after":%q`, follow(t, conn, "{}").After)
			o.setAll("/red", 10, 1, "1")
			o.setAll("/red", 10, 1, "2")
			for _, op := range hide {
				o.super.do(op)
			}
			if p := follow(t, conn, "%s}", request); len(p.Messages) != 1 || p.Messages[0].Subject != "grove.gap" {
				t.Errorf("%s: the copy gets %v", name, p.Messages)
			}
			for _, other := range []string{beside, plain} { // neither has the node in a copy
				if got := fmt.Sprint(follow(t, conn, "%s}", other).Messages); strings.Contains(got, "grove.gap") || !strings.Contains(got, "/red/in/1") {
					t.Errorf("%s: %s} gets %s", name, other, got)
				}
			}
		})
	}
}

func TestCopyAgesOnlyInAnOutage(t *testing.T) {
	for _, login := range []string{"ann", "cat"} {
		natstest.Run(t, func(t *testing.T) {
			o := openTeams(t, map[string]any{"users": []string{"cat:" + password}})
			var latest atomic.Pointer[mirror.Update]
			source := natsmirror.Source(o.connect(login), "")
			keepSource(t, func(ctx context.Context, root string, send func(mirror.Update) error) error {
				return source(ctx, root, func(u mirror.Update) error { latest.Store(&u); return send(u) })
			}, "/open").shows("")
			for _, busy := range []bool{false, true} {
				for range 40 {
					if sleep.For(t.Context(), 250*time.Millisecond); busy {
						o.write("/open", "1")
					}
				}
				if age := time.Since(latest.Load().AsOf()); age > 3*time.Second {
					t.Errorf("%s: the age is %v; busy is %v", login, age, busy)
				}
			}
			o.adapter.stop()
			sleep.For(t.Context(), time.Minute)
			if age := time.Since(latest.Load().AsOf()); age < time.Minute {
				t.Errorf("%s: after a minute without NATS, the age is %v", login, age)
			}
		})
	}
}

// A library waits 3 seconds for a reply, which must suffice on a slow link.
func TestLargeTransactionComesInSeveralReplies(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.setAll("/red", 20, 1, "0")
		conn := o.connect("ann")
		request := continuation(t, conn, "/red/in")
		o.setAll("/red", 20, 100_000, "1")
		if p := follow(t, conn, "%s}", request); len(p.Messages) != 10 || p.Current {
			t.Errorf("the reply has %d messages of 100 kB; current is %v", len(p.Messages), p.Current)
		}
	})
}

// The removal of a space hides its earlier changes. The copy's digest does not show a space that has come back.
func TestCopyThatIsBehindARemovedSpaceGetsAGap(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.write("/red/a", "1")
		ann, ben := o.connect("ann"), o.connect("ben")
		request, other := continuation(t, ann, "/red"), continuation(t, ben, "/blue")
		o.write("/red/a", "2")
		o.do(access.Request{Do: access.RemoveSpace, Name: "red", Force: true})
		o.do(access.Request{Do: access.AddSpace, Name: "red", Path: "/red"})
		o.do(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{"red.owner"}})
		fresh := continuation(t, o.connect("ann"), "/red")
		o.write("/red/b", "3")
		o.write("/blue/b", "3")
		if p := follow(t, o.connect("ann"), "%s}", request); len(p.Messages) != 1 || p.Messages[0].Subject != "grove.gap" {
			t.Errorf("the copy gets %q", p.lines())
		}
		if got := follow(t, o.connect("ann"), "%s}", fresh).lines(); !slices.Equal(got, []string{"grove.created.red.b=3"}) {
			t.Errorf("after a new snapshot, the copy gets %q", got)
		}
		if got := follow(t, o.connect("ben"), "%s}", other).lines(); !slices.Equal(got, []string{"grove.created.blue.b=3"}) {
			t.Errorf("the copy of another team gets %q", got)
		}
	})
}
