package tree

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// ensemble is a tree that stands for the one of a ZooKeeper server, with all that it has done.
type ensemble struct {
	*Tree
	zxid int64
	log  []followed
}

type followed struct {
	at      Stamp
	session int64
	ops     []sdk.Op
}

// write does one random transaction and notes its results, as ZooKeeper's log has them.
func (e *ensemble) write(r *rand.Rand) {
	path := func() string {
		p := ""
		for range 1 + r.IntN(3) {
			p += "/" + string(rune('a'+r.IntN(3)))
		}
		return p
	}
	op := func() sdk.Op {
		switch o := (sdk.Op{Path: path(), Version: sdk.AnyVersion}); r.IntN(8) {
		case 0:
			o.Kind = sdk.OpSetData
			o.Data = []byte(fmt.Sprint(e.zxid))
			return o
		case 1, 2:
			o.Kind = sdk.OpDelete
			return o
		case 3:
			o.Kind, o.ACL, o.Mode = sdk.OpCreate, sdk.OpenACL(), sdk.ModeEphemeral
			return o
		case 4:
			o.Kind, o.ACL, o.Mode, o.TTL = sdk.OpCreateTTL, sdk.OpenACL(), sdk.ModeTTL, 1+r.Int64N(9)
			return o
		default:
			o.Kind, o.ACL = sdk.OpCreate2, sdk.OpenACL()
			return o
		}
	}
	e.zxid++
	at, who := Stamp{Zxid: e.zxid, Time: e.zxid * 10}, Actor{Session: 1 + r.Int64N(3), Identities: []sdk.Identity{sdk.Super}}
	f := followed{at: at, session: who.Session}
	switch r.IntN(12) {
	case 0:
		f.ops = []sdk.Op{{Kind: sdk.OpCloseSession}}
		for _, path := range e.Ephemerals(who.Session) {
			f.ops = append(f.ops, sdk.Op{Kind: sdk.OpDelete, Path: path})
		}
		e.EndSession(at, who.Session, nil)
	case 1:
		acl := sdk.Op{Kind: sdk.OpSetACL, Path: path(), Version: sdk.AnyVersion, ACL: []sdk.ACL{{Perms: sdk.Perm(1 + r.IntN(31)), Identity: sdk.Anyone}}}
		if result, code, _ := e.Write(at, who, &acl, nil); code == sdk.OK {
			acl.Version = result.Stat.Aversion
			f.ops = []sdk.Op{acl}
		}
	default:
		var ops []sdk.Op
		for range 1 + r.IntN(3) {
			ops = append(ops, op())
		}
		f.ops = e.multi(at, who, ops)
	}
	e.log = append(e.log, f)
}

// multi does several ops in one transaction, and gives those that have done something, with the versions that followed.
func (e *ensemble) multi(at Stamp, who Actor, ops []sdk.Op) (done []sdk.Op) {
	for _, op := range ops {
		result, code, _ := e.Write(at, who, &op, nil)
		if code != sdk.OK {
			continue
		}
		if op.Kind == sdk.OpSetData {
			op.Version = result.Stat.Version
		} else if op.Kind != sdk.OpDelete {
			above, _ := sdk.SplitPath(op.Path)
			op.Version = int32(e.nodes.creations(e.nodes.at(e.nodes.find(above))))
		}
		done = append(done, op)
	}
	return done
}

// copier copies a tree as ZooKeeper does, a node at a time, while it is written.
type copier struct {
	from *ensemble
	to   *Tree
	left []string
}

// step copies the next node, and reports whether there was one.
func (c *copier) step(t *testing.T) bool {
	if len(c.left) == 0 {
		return false
	}
	path := c.left[len(c.left)-1]
	c.left = c.left[:len(c.left)-1]
	at := c.from.nodes.find(path)
	if at == 0 {
		return true // it was deleted meanwhile
	}
	v := c.from.view(at)
	f := Foreign{Path: path, Data: v.data, ACL: v.acl.entries, Stat: v.stat()}
	f.Stat.Cversion = int32(v.creations)
	if l, ok := c.from.expiries.of(at); ok {
		f.TTL, f.Container = l.ttl, l.ttl == 0
	}
	if !c.to.Plant(&f) {
		t.Fatalf("%s has no place in the copy", path)
	}
	for _, name := range c.from.Children(path) {
		c.left = append(c.left, sdk.JoinPath(path, name))
	}
	return true
}

// A copy that was made while the tree was written becomes equal to it with the transactions since.
func TestFollowCompletesACopy(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		e := &ensemble{Tree: New()}
		for range r.IntN(60) {
			e.write(r)
		}
		begin := len(e.log)
		c := copier{from: e, to: New(), left: []string{"/"}}
		for c.step(t) {
			for range r.IntN(3) {
				e.write(r)
			}
		}
		for range r.IntN(20) {
			e.write(r)
		}
		for _, f := range e.log[begin:] {
			c.to.Follow(f.at, f.session, f.ops, nil)
		}
		if !bytes.Equal(saved(t, e.Tree), saved(t, c.to)) {
			t.Errorf("seed %d:\n%s\ninstead of\n%s", seed, text(c.to, "/"), text(e.Tree, "/"))
			return
		}
	}
}

func text(t *Tree, path string) string {
	data, acl, stat, _ := t.Get(path)
	out := fmt.Sprintf("%s %q %v %+v\n", path, data, acl, stat)
	for _, name := range t.Children(path) {
		out += text(t, sdk.JoinPath(path, name))
	}
	return out
}

func TestPlantNeedsAParent(t *testing.T) {
	tr := New()
	if tr.Plant(&Foreign{Path: "/a/b"}) || tr.Plant(&Foreign{Path: "/a/"}) {
		t.Error("a node without a place was planted")
	}
	if !tr.Plant(&Foreign{Path: "/zookeeper/config", Data: []byte("members of the ensemble")}) {
		t.Error("the members of the ensemble are refused")
	}
	if data, _, _, _ := tr.Get("/zookeeper/config"); len(data) > 0 {
		t.Errorf("the members of the ensemble have replaced those of the cluster: %q", data)
	}
}
