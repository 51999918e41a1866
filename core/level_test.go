package core

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"testing"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// awaitLevel waits until a new cluster has its feature level. Nothing else changes the state of a node without clients.
func awaitLevel(t *testing.T, n *Node) {
	t.Helper()
	await(t, "the level is raised", func() bool { return n.FeatureLevels(within(t)).Cluster == FeatureLevel })
}

// A new cluster gets the newest level that its members support, and keeps it in its snapshots.
func TestNewClusterHasTheNewestLevel(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		snapshot := capture(t, n)
		restored, err := readSnapshot(bytes.NewReader(snapshot))
		if err != nil || restored.Level != FeatureLevel {
			t.Errorf("the snapshot has level %d, want %d: %v", restored.Level, FeatureLevel, err)
		}
		rest := bytes.NewReader(snapshot)
		zxid, at, err := SkipHead(rest)
		if err != nil || zxid != restored.Zxid || at.UnixMilli() != restored.Time {
			t.Errorf("the snapshot begins with zxid %#x and time %v: %v", zxid, at, err)
		}
		if nodes, err := tree.Load(rest); err != nil || nodes.Len() != restored.Tree.Len() {
			t.Errorf("the tree does not follow: %v", err)
		}
	})
}

// A cluster of the first release stays at level 1, and writes snapshots that the first release reads, until the operator
// raises the level. Only a user who may change the members can do that.
func TestOperatorRaisesTheLevel(t *testing.T) {
	simulate(t, func(t *testing.T) {
		super := sdk.Identity{Scheme: "digest", ID: "super:x"}
		n := openNode(t, Config{ID: "n1", Super: []sdk.Identity{super}})
		awaitLevel(t, n)
		n.sessions.lock.Lock()
		n.sessions.state.Level = 1 // as after an upgrade
		n.sessions.lock.Unlock()
		if got := binary.BigEndian.Uint32(capture(t, n)[len("GROVESNP"):]); got != 2 {
			t.Errorf("a cluster of level 1 writes snapshots of version %d, want 2", got)
		}
		raise := func(text string, who ...sdk.Identity) sdk.Code {
			op := sdk.Op{Kind: sdk.OpReconfig, Members: &sdk.Reshape{Members: text, Version: -1}}
			return openClient(t, n, sdk.Login{Identities: who}).ask(op).Code
		}
		for _, c := range []struct {
			text  string
			who   []sdk.Identity
			want  sdk.Code
			level feature.Level
		}{
			{"level=2", nil, sdk.CodeNoAuth, 1},
			{"level=1", []sdk.Identity{super}, sdk.OK, 1},
			{fmt.Sprint("level=", FeatureLevel+1), []sdk.Identity{super}, sdk.CodeBadArguments, 1},
			{"level=x", []sdk.Identity{super}, sdk.CodeBadArguments, 1},
			{"level=2", []sdk.Identity{super}, sdk.OK, 2},
			{"level=1", []sdk.Identity{super}, sdk.OK, 2},
			{"level=3", []sdk.Identity{super}, sdk.OK, 3},
		} {
			code := raise(c.text, c.who...)
			n.sessions.lock.RLock()
			level := n.sessions.state.Level
			n.sessions.lock.RUnlock()
			if code != c.want || level != c.level {
				t.Errorf("%s: %v and level %d, want %v and %d", c.text, code, level, c.want, c.level)
			}
		}
	})
}

// At level 1 an ephemeral node with a time to live is refused as the first release refuses it.
func TestEphemeralLeasesNeedLevelTwo(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{})
		op := sdk.Op{Kind: sdk.OpCreateTTL, Path: "/a", Mode: sdk.ModeEphemeralTTL, TTL: 1000, ACL: sdk.OpenACL()}
		multi := sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{{Kind: sdk.OpCreate, Path: "/b", ACL: sdk.OpenACL()}, op}}
		n.sessions.lock.Lock()
		n.sessions.state.Level = 1
		n.sessions.lock.Unlock()
		if code := c.ask(op).Code; code != sdk.CodeBadArguments {
			t.Errorf("at level 1: %v", code)
		}
		if got := c.ask(multi).Result.Multi; len(got) != 2 || got[1].Code != sdk.CodeBadArguments {
			t.Errorf("in a multi at level 1: %v", got)
		}
		n.sessions.lock.Lock()
		n.sessions.state.Level = 2
		n.sessions.lock.Unlock()
		if got := c.ask(multi).Result.Multi; len(got) != 2 || got[1].Code != sdk.OK || got[1].Stat.EphemeralOwner != c.Info().ID {
			t.Errorf("in a multi at level 2: %v", got)
		}
	})
}

// What a newer release has written is refused by name, and changes nothing.
func TestNewerRecordsAreRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		open := txn.Append(nil, &txn.Txn{Kind: txn.Open, Password: make([]byte, sdk.PasswordLen)})
		unknown := bytes.Clone(open)
		unknown[1] = 200
		for name, record := range map[string][]byte{
			"kind": unknown, "level": txn.Append(nil, &txn.Txn{Kind: txn.Raise, Level: FeatureLevel + 1}),
		} {
			if err := (machine{n}).Apply([]replica.Entry{{Index: 9, Records: [][]byte{open, record}}}); !errors.Is(err, replica.ErrNewerVersion) {
				t.Errorf("a record of a newer %s: %v", name, err)
			}
		}
		if status, _ := n.Status(t.Context()); status.Sessions != 0 { // the zxid may grow: a new node writes records itself
			t.Error("the records before it were applied")
		}
	})
}

// An operation of level 3 does not reach the log of a cluster whose members may be of an earlier release.
func TestNewOperationNeedsItsLevel(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{})
		for level, want := range map[feature.Level]sdk.Code{2: sdk.CodeUnimplemented, 3: sdk.OK} {
			n.sessions.lock.Lock()
			n.sessions.state.Level = level
			n.sessions.lock.Unlock()
			m := c.ask(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{{Kind: sdk.OpRaiseSequence, Path: "/", Sequence: 7}}})
			if got := m.Result.Multi[0].Code; got != want {
				t.Errorf("at level %d: %v, want %v", level, got, want)
			}
		}
	})
}
