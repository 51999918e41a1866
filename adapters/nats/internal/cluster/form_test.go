package cluster

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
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
	peer := simtest.Listen(t)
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

// withoutSessions is a host that has lost its leader.
type withoutSessions struct{ sdk.Host }

func (withoutSessions) Open(context.Context, sdk.Login) (sdk.Session, error) {
	return nil, sdk.CodeConnectionLoss
}

// Settings that forbid a standalone server make it join at once, but not before the others can learn of its stream.
func TestServerJoinsOnlyAfterItsClaim(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		joins := func(tree sdk.Host) bool {
			m := NewMember(Config{Host: asMember{tree, "n1", []string{"n1", "n2", "n3"}}, TreeDir: testDir, Log: quiet})
			join, _ := (&formation{Member: m}).step(t.Context(), time.Now())
			return join
		}
		tree := openTree(t)
		if joins(withoutSessions{tree}) {
			t.Error("it joins without a claim")
		}
		until(t, "it joins", func() bool { return joins(tree) })
	})
}
