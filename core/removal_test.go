package core

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/sdk"
)

// Who has the leader taken out, or the node that he talks to, has his answer; and on a node that stays his session goes on.
func TestPartingIsAnswered(t *testing.T) {
	for what, test := range map[string]struct{ asked, removed int }{ // 0: the leader
		"the leader is asked to take itself out":         {0, 0},
		"a follower is asked to take out the leader":     {1, 0},
		"the leader is asked to take out two":            {0, 3},
		"a follower is asked to take out both":           {1, 3},
		"the leader is asked to take out its follower":   {0, 1},
		"a follower is asked to take out another":        {2, 1},
		"a follower is asked to take out itself, and is": {1, 1},
	} {
		t.Run(what, func(t *testing.T) {
			simulate(t, func(t *testing.T) { part(t, test.asked, test.removed) })
		})
	}
}

func part(t *testing.T, asked, removed int) {
	listeners, list := members(t, "n1", "n2", "n3", "n4", "n5")
	cfg := Config{Members: list, Super: []sdk.Identity{boss}}
	var nodes []*Node
	for i, m := range list {
		cfg.ID, cfg.PeerListener = m.ID, listeners[i]
		nodes = append(nodes, openQuiet(t, cfg))
	}
	awaitNewCluster(t, nodes)
	slices.SortFunc(nodes, func(a, b *Node) int { return int(b.leadership.ownTerm.Load()) - int(a.leadership.ownTerm.Load()) }) // the leader first
	gone := []string{nodes[removed%3].cfg.ID}
	if removed == 3 {
		gone = append(gone, nodes[1].cfg.ID)
	}
	c := openClient(t, nodes[asked], sdk.Login{}).asBoss()
	stays := !slices.Contains(gone, nodes[asked].cfg.ID)

	m, err := c.try(sdk.Op{Kind: sdk.OpReconfig, Members: &sdk.Reshape{Leaving: strings.Join(gone, ","), Version: -1}})
	if err != nil || m.Code != sdk.OK {
		t.Fatalf("answered %v, %v", m.Code, err)
	}
	for _, id := range gone {
		if strings.Contains(string(m.Result.Data), "server."+id+"=") {
			t.Errorf("%s is gone, and the answer is %s", id, m.Result.Data)
		}
	}
	if stays {
		c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/goes-on", ACL: sdk.OpenACL()})
		return
	}
	if _, err := c.Next(within(t), make([]sdk.Message, 1)); !errors.Is(err, sdk.ErrSessionClosed) {
		t.Errorf("on a node that is outside the session ends with %v", err)
	}
}

// Whose reconfiguration takes out the leader keeps his session while nobody leads, but not a moment longer, whoever led
// when, and whether another one comes or not.
func TestPartingIsOver(t *testing.T) {
	for what, test := range map[string]struct {
		seen uint64 // the term in which the leader was seen last: 5 is the one in which he is taken out
		next uint64 // the term of the leader behind him; 0: there is none
	}{
		"he leads, and another follows him": {5, 6},
		"he leads, and nobody follows him":  {5, 0},
		"he led, and another does by now":   {4, 5},
	} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { partFrom(t, &hustings{t: t, term: test.seen, next: test.next}) })
		})
	}
}

// hustings is a log in which n2 leads, until he is taken out, for all that it knows.
type hustings struct {
	log
	t    *testing.T
	term uint64
	next uint64 // term of the leader behind him
	node *Node
	kept *session.Served
}

func (h *hustings) Status() replica.Status {
	return replica.Status{Leader: "n2", Term: h.term, MembersIndex: 1}
}

func (h *hustings) Trouble() replica.Trouble { return "" }

// Remove takes away the leader, and brings the next one late.
func (h *hustings) Remove(context.Context, string, uint64) (uint64, error) {
	if h.node.leadership.LeaderTerm() == h.term {
		machine{h.node}.Follow("", h.term)
		time.Sleep(h.node.cfg.leaderWait() + time.Second) // the other clients are sent away
		if h.kept.Ended() {
			h.t.Error("it is not kept for its answer")
		}
		if h.next > 0 {
			time.AfterFunc(time.Second, func() { machine{h.node}.Follow("n3", h.next) })
		}
	}
	return 1, nil
}

func partFrom(t *testing.T, h *hustings) {
	n := wired(t, Config{}, h)
	go n.proposer.sender.Run(t.Context())
	machine{n}.Members([]cluster.Member{{ID: "n1", Addr: "h1:1"}, {ID: "n2", Addr: "h2:1"}, {ID: "n3", Addr: "h3:1"}})
	machine{n}.Follow("n2", 5)
	h.node, h.kept = n, n.opener.serve(new(sdk.Login), sdk.SessionInfo{ID: 7}, 0)

	if _, err := n.reconfig.Change(t.Context(), 7, &sdk.Reshape{Leaving: "n2", Version: -1}); err != nil {
		t.Fatal(err)
	}
	if h.kept.Ended() != (h.next == 0) {
		t.Errorf("ended when it is over: %v", h.kept.Ended())
	}
	machine{n}.Follow("", 7)
	time.Sleep(n.cfg.leaderWait() + time.Second)
	if !h.kept.Ended() {
		t.Error("it is kept when the leader is lost much later")
	}
}

// removeOwnServer has a client remove the one of three nodes that serves it: the leader for rank 0, otherwise a follower.
func removeOwnServer(t *testing.T, rank int, leaveTime time.Duration) (removed *Node, c *client, line string) {
	listeners, list := members(t, "n1", "n2", "n3")
	var nodes []*Node
	for i, m := range list {
		nodes = append(nodes, openQuiet(t, Config{
			ID: m.ID, Dir: t.TempDir(), Members: list, PeerListener: listeners[i], Super: []sdk.Identity{boss}, LeaveTime: leaveTime,
		}))
	}
	awaitNewCluster(t, nodes)
	slices.SortFunc(nodes, func(a, b *Node) int { return int(b.leadership.ownTerm.Load()) - int(a.leadership.ownTerm.Load()) })
	removed = nodes[rank]
	c = openClient(t, removed, sdk.Login{}).asBoss()
	if m := c.reconfig("", removed.cfg.ID, -1); m.Code != sdk.OK {
		t.Fatal(m.Code)
	}
	return removed, c, "server." + removed.cfg.ID + "=" + removed.cfg.PeerListener.Addr().String() + ":participant"
}

// A removed node opens no session. Its clients continue to write, and can add it again.
func TestRemovedNodeServesItsSessions(t *testing.T) {
	for rank, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				n, c, line := removeOwnServer(t, rank, time.Hour)
				c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/after", ACL: sdk.OpenACL()})
				if _, err := n.Open(within(t), sdk.Login{}); !errors.Is(err, sdk.ErrNotServing) {
					t.Errorf("a new session: %v", err)
				}
				if s, _ := n.Status(t.Context()); s.Serving || !strings.Contains(s.Why, "was removed") {
					t.Errorf("serving: %v, because %q", s.Serving, s.Why)
				}
				if m := c.reconfig(line, "", -1); m.Code != sdk.OK {
					t.Fatalf("added again: %v", m.Code)
				}
				openClient(t, n, sdk.Login{}).must(sdk.Op{Kind: sdk.OpGetData, Path: "/after"})
			})
		})
	}
}

func TestRemovedNodeEndsItsSessionsAfterLeaveTime(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n, _, _ := removeOwnServer(t, 1, 50*time.Millisecond)
		await(t, "the sessions have ended", func() bool {
			return n.leadership.NotServing() != nil && !slices.ContainsFunc(n.connections.list(), func(s *session.Served) bool { return !s.Ended() })
		})
	})
}

// dyingLeader is a log whose leader dies while it removes a member.
type dyingLeader struct{ hustings }

func (*dyingLeader) Remove(context.Context, string, uint64) (uint64, error) {
	return 0, replica.ErrNoLeader
}

// The removal may have taken effect, so its client loses the connection and gets no refusal.
func TestRemovalWithAnUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := wired(t, Config{}, new(dyingLeader))
		machine{n}.Members([]cluster.Member{{ID: "n1", Addr: "h1:1"}, {ID: "n2", Addr: "h2:1"}, {ID: "n3", Addr: "h3:1"}})
		machine{n}.Follow("n2", 5)
		served := n.opener.serve(new(sdk.Login), sdk.SessionInfo{ID: 7}, 0)
		_, err := n.reconfig.Change(t.Context(), 7, &sdk.Reshape{Leaving: "n3", Version: -1})
		if !errors.Is(err, replica.ErrNoLeader) || !served.Ended() {
			t.Errorf("the removal gives %v; the connection has ended: %v", err, served.Ended())
		}
	})
}
