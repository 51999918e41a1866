package migration

import (
	"reflect"
	"testing"

	"github.com/grove-coordination/grove/adapters/zookeeper/zkdata"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// copied is a Copier that keeps what it is given.
type copied struct {
	core.Copier
	sessions []txn.ForeignSession
	nodes    []txn.ForeignNode
	followed []txn.Followed
}

func (c *copied) Begin(int64) error { return nil }

func (c *copied) Session(s txn.ForeignSession) error {
	c.sessions = append(c.sessions, s)
	return nil
}

func (c *copied) Node(n *txn.ForeignNode) error {
	c.nodes = append(c.nodes, *n)
	return nil
}

func (c *copied) Transaction(t *txn.Followed) error {
	c.followed = append(c.followed, *t)
	return nil
}

// A stored owner is a session, a time to live or the mark of a container. Server 255 gives sessions ids that look like a
// time to live.
func TestOwners(t *testing.T) {
	c := new(copied)
	e := events{Copier: c}
	const odd, ttl = -1<<56 | 77, -1<<56 | 5000
	if err := e.Begin(0); err != nil {
		t.Fatal(err)
	}
	if err := e.Session(zkdata.Session{ID: odd, Timeout: 4000}); err != nil {
		t.Fatal(err)
	}
	for _, owner := range []int64{0, 9, odd, ttl, -1 << 63} {
		if err := e.Node(&zkdata.Node{Path: "/a", Stat: zkdata.Stat{Owner: owner}}); err != nil {
			t.Fatal(err)
		}
	}
	want := []txn.ForeignNode{
		{Path: "/a"}, {Path: "/a", Stat: sdk.Stat{EphemeralOwner: 9}}, {Path: "/a", Stat: sdk.Stat{EphemeralOwner: odd}},
		{Path: "/a", TTL: 5000}, {Path: "/a", Container: true},
	}
	if !reflect.DeepEqual(c.nodes, want) {
		t.Errorf("%+v", c.nodes)
	}
}

func TestTransactions(t *testing.T) {
	create := zkdata.Op{Type: sdk.OpCreate, Path: "/a", Ephemeral: true, ParentCversion: 3}
	created := sdk.Op{Kind: sdk.OpCreate, Path: "/a", Mode: sdk.ModeEphemeral, Version: 3}
	for name, test := range map[string]struct {
		op   zkdata.Op
		want txn.Followed
	}{
		"session":   {zkdata.Op{Type: zkdata.CreateSession, Timeout: 4000}, txn.Followed{Timeout: 4000}},
		"ephemeral": {create, txn.Followed{Ops: []sdk.Op{created}}},
		"multi": {
			zkdata.Op{Type: sdk.OpMulti, Ops: []zkdata.Op{{Type: sdk.OpCheck, Path: "/a"}, create, {Type: sdk.OpSetData, Path: "/a", Version: 7}}},
			txn.Followed{Ops: []sdk.Op{created, {Kind: sdk.OpSetData, Path: "/a", Version: 7}}},
		},
		"failed multi": {zkdata.Op{Type: sdk.OpMulti, Ops: []zkdata.Op{create, {Type: sdk.OpError}}}, txn.Followed{}},
		"swept":        {zkdata.Op{Type: zkdata.DeleteContainer, Path: "/c"}, txn.Followed{Ops: []sdk.Op{{Kind: sdk.OpDelete, Path: "/c"}}}},
		"members":      {zkdata.Op{Type: sdk.OpReconfig, Path: "/zookeeper/config", Data: []byte("server.1")}, txn.Followed{}},
		"end of a session": {
			zkdata.Op{Type: sdk.OpCloseSession, Paths: []string{"/a"}},
			txn.Followed{Ops: []sdk.Op{{Kind: sdk.OpCloseSession}, {Kind: sdk.OpDelete, Path: "/a"}}},
		},
	} {
		c := new(copied)
		if err := (&events{Copier: c}).Txn(&zkdata.Txn{Op: test.op}); err != nil || !reflect.DeepEqual(c.followed[0], test.want) {
			t.Errorf("%s: %+v, %v", name, c.followed, err)
		}
	}
}
