package core

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// TestEndSession: another can end a session. Its nodes are gone then, and its client cannot come back.
func TestEndSession(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c, other := openClient(t, n, sdk.Login{}), openClient(t, n, sdk.Login{})
		c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/lock", Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
		if err := n.EndSession(within(t), c.Info().ID); err != nil {
			t.Fatal(err)
		}
		if m := other.ask(sdk.Op{Kind: sdk.OpExists, Path: "/lock"}); m.Code != sdk.CodeNoNode {
			t.Errorf("its node: %v", m.Code)
		}
		if _, err := c.Next(within(t), make([]sdk.Message, 1)); !errors.Is(err, sdk.ErrSessionClosed) {
			t.Errorf("its client gets %v", err)
		}
		info := c.Info()
		if _, err := n.Open(within(t), sdk.Login{SessionID: info.ID, Password: info.Password[:]}); !errors.Is(err, sdk.ErrNoSession) {
			t.Errorf("its client comes back: %v", err)
		}
		if err := n.EndSession(within(t), info.ID); !errors.Is(err, sdk.ErrNoSession) {
			t.Errorf("once more: %v", err)
		}
	})
}

// TestOpenedIsKept: when a session was opened stays known after a reconnect and in snapshots.
func TestOpenedIsKept(t *testing.T) {
	simulate(t, func(t *testing.T) {
		began := time.Now().Add(-time.Second)
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{Identities: []sdk.Identity{{Scheme: "ip", ID: "10.0.0.1"}}})
		list, err := n.Sessions(within(t))
		if err != nil || len(list) != 1 || list[0].Opened.Before(began) {
			t.Fatalf("%+v, %v", list, err)
		}
		info := c.Info()
		openClient(t, n, sdk.Login{SessionID: info.ID, Password: info.Password[:]})
		restored, err := readSnapshot(bytes.NewReader(capture(t, n)))
		if err != nil || restored.Sessions.Get(info.ID).Opened != list[0].Opened.UnixMilli() {
			t.Errorf("%+v, %v", restored, err)
		}
	})
}

// TestClientsAreLocated: every member can tell to which one a client is connected, and who it is, but no hash of a password.
func TestClientsAreLocated(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		who := []sdk.Identity{{Scheme: "ip", ID: "10.0.0.1"}, {Scheme: "digest", ID: "bob:hash"}}
		client := openClient(t, c.nodes[1], sdk.Login{Identities: who})
		for _, n := range c.nodes {
			var got sdk.ClientState
			await(t, n.cfg.ID+" knows the members of the new cluster", func() bool {
				got = n.Clients(within(t))[client.Info().ID]
				return got.Member != ""
			})
			if got.Member != c.nodes[1].cfg.ID || got.Connected.IsZero() || len(got.Who) != 2 || got.Who[0] != who[0] || got.Who[1].ID != "bob" {
				t.Errorf("%s says %+v", n.cfg.ID, got)
			}
		}
		_, followers := c.leader()
		await(t, "a follower knows the session", func() bool {
			_, known := c.nodes[followers[0]].store.Session(client.Info().ID)
			return known
		})
		if err := c.nodes[followers[0]].EndSession(within(t), client.Info().ID); err != nil {
			t.Errorf("a follower ends a session: %v", err)
		}
	})
}
