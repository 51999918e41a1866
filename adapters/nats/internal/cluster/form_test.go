package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/relay"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

const testDir = "/grove/frontends/nats/test"

var quiet = slog.New(slog.DiscardHandler)

// asMember is a host that reports to be one of several members. Its sessions are those of the embedded host.
type asMember struct {
	sdk.Host
	self string
	ids  []string
}

func (m asMember) Status(context.Context) (sdk.Status, error) {
	status := sdk.Status{NodeID: m.self, Serving: true}
	for _, id := range m.ids {
		status.Members = append(status.Members, sdk.Member{ID: id})
	}
	return status, nil
}

// openTree opens a Grove server, and waits until it serves.
func openTree(t *testing.T) sdk.Host {
	t.Helper()
	peer, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	node, err := core.Open(core.Config{ID: "tree", Dir: t.TempDir(), PeerListener: peer, Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Close() })
	until(t, "the server serves", func() bool {
		status, err := node.Status(t.Context())
		return err == nil && status.Serving
	})
	return node
}

func until(t *testing.T, what string, done func() bool) {
	t.Helper()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.After(time.Minute); !done(); {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("waited too long: %s", what)
		}
	}
}

func newRelay(t *testing.T) *relay.Relay {
	t.Helper()
	r, err := relay.New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Close() })
	return r
}

func newTestFormation(t *testing.T, host sdk.Host, r *relay.Relay) *formation {
	server := embedded.Config{Listen: "127.0.0.1:0", JetStream: true, StoreDir: t.TempDir(), Subject: "grove"}
	f := NewMember(Config{Host: host, Server: server, Relay: r.Setting(), Form: true, TreeDir: testDir, Log: quiet}).newFormation()
	t.Cleanup(func() { f.close(t.Context()) })
	return f
}

// If the founders in the tree do not form a NATS cluster, as after a restore to other servers, the members that are ready
// replace them.
func TestFoundersAreReplaced(t *testing.T) {
	tree, ids, path := openTree(t), []string{"n0", "n1", "n2"}, testDir+"/founders"
	session, err := treeclient.Open(t.Context(), tree)
	if err != nil {
		t.Fatal(err)
	}
	defer session.Close(t.Context())
	if err := session.CreateParents(t.Context(), path); err != nil {
		t.Fatal(err)
	}
	if _, err := session.Do(t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: path, Data: []byte("7 n0 n1 n8 n9"), ACL: sdk.OpenACL()}); err != nil {
		t.Fatal(err)
	}
	relays := map[string]*relay.Relay{}
	for _, id := range ids {
		relays[id] = newRelay(t)
	}
	link := func(_ context.Context, member string) (net.Conn, error) {
		if relays[member] == nil {
			return nil, fmt.Errorf("%s is not a member", member)
		}
		near, far := net.Pipe()
		go relays[member].Serve(far) // ends with the connection
		return near, nil
	}
	now := time.Now()
	var formations []*formation
	for _, id := range ids {
		relays[id].Start(link, func() error { return nil })
		f := newTestFormation(t, asMember{tree, id, ids}, relays[id])
		formations = append(formations, f)
		until(t, "the candidate runs", func() bool {
			canJoin, err := f.step(t.Context(), now)
			return !canJoin && err == nil && f.candidate != nil
		})
	}
	for _, step := range []struct {
		after time.Duration
		want  string
	}{{0, "7 n0 n1 n8 n9"}, {formTimeout - 1, "7 n0 n1 n8 n9"}, {formTimeout, "8 n0 n1 n2"}} {
		if canJoin, err := formations[0].step(t.Context(), now.Add(step.after)); canJoin || err != nil {
			t.Errorf("after %v: %v %v", step.after, canJoin, err)
		}
		if got, err := session.Do(t.Context(), sdk.Op{Kind: sdk.OpGetData, Path: path}); err != nil || string(got.Data) != step.want {
			t.Errorf("after %v the founders are %q, %v, want %q", step.after, got.Data, err, step.want)
		}
	}
}

// A server does nothing for a NATS cluster that cannot exist: with a single member, or with one of an earlier release.
func TestServerStaysAlone(t *testing.T) {
	r := newRelay(t)
	asked := make(chan bool, 10)
	r.Start(nil, func() error { asked <- true; return errors.New("the cluster has feature level 1") })
	f := newTestFormation(t, asMember{self: "n1", ids: []string{"n1"}}, r)
	if canJoin, err := f.step(t.Context(), time.Now()); canJoin || err != nil || len(asked) > 0 {
		t.Errorf("as the only member: %v %v, asked %d times", canJoin, err, len(asked))
	}
	f.config.Host = asMember{self: "n1", ids: []string{"n1", "n2", "n3"}} // which has no sessions
	if canJoin, err := f.step(t.Context(), time.Now()); canJoin || err == nil || len(asked) != 1 || f.candidate != nil {
		t.Errorf("with others: %v %v, asked %d times", canJoin, err, len(asked))
	}
}
