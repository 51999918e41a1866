package txn

import (
	"encoding/binary"

	"github.com/grove-coordination/grove/sdk"
)

// Foreign is what the records of a migration have, by which the cluster takes over the data of a ZooKeeper ensemble.
type Foreign struct {
	Step  Step   // Migrate
	From  string // Migrate, StepStart: the addresses of the ensemble; StepVoters: those of its voting servers
	Zxid  int64  // Migrate, StepCopy: of the copy; StepLeader: the first of the leader's epoch
	Place uint64 // number of the record; Apply ignores one that is not the next. Not of a step that an operator asks for

	Sessions []ForeignSession // Import
	Nodes    []ForeignNode    // Import
	Followed []Followed       // Follow
}

// Step is a step of a migration. The numbers are only appended to: they are in the log.
type Step uint8

// The steps of a migration.
const (
	StepStart   Step = 1 + iota // an operator asks for it: from here on the cluster follows an ensemble
	StepCopy                    // a copy of the ensemble begins, in place of all there was
	StepReady                   // the copy is complete
	StepLeader                  // the ensemble has a leader, perhaps another one than before
	StepFinish                  // an operator asks for it: if the cluster has all that the ensemble has committed, it serves clients
	StepServe                   // the cluster serves clients
	StepVoters                  // the leader has learned which servers of the ensemble vote
	StepClose                   // an operator asks for it: there is no way back to the ensemble any more
	StepStopped                 // the ensemble has stopped, and all that it has committed is in the log before this step
	StepForce                   // like StepFinish, though the cluster may lack transactions that the ensemble has committed
)

// Asked reports whether an operator asks for the step. The others are the leader's, in an order that Place keeps.
func (s Step) Asked() bool {
	return s == StepStart || s == StepFinish || s == StepForce || s == StepClose
}

// ForeignSession is a session of the ensemble.
type ForeignSession struct{ ID, Timeout int64 } // in milliseconds

// ForeignNode is a node of the ensemble. It has the fields of tree.Foreign.
type ForeignNode struct {
	Path      string
	Data      []byte
	ACL       []sdk.ACL
	Stat      sdk.Stat // without DataLength and NumChildren; Cversion is the number of children ever created
	TTL       int64    // in milliseconds; 0 for none
	Container bool

	// Only an export sets these.
	Sequence int64 // Stat.Cversion with all of its bits
	Lease    int64 // to which the node is attached; 0 for none
}

// Followed is a transaction of the ensemble. Its ops are results: each has been done. Version is in each op what the node
// has afterwards: the version of its data or ACL, or, of a creation, the number of children ever created below the parent.
type Followed struct {
	Zxid, Time, Session int64
	Timeout             int64    // not 0: it opens the session, with this time-out in milliseconds
	Ops                 []sdk.Op // closeSession is the first op of its transaction; deletions may follow
}

func appendForeign(dst []byte, kind Kind, f *Foreign) []byte {
	dst = binary.AppendUvarint(dst, f.Place)
	switch kind {
	case Migrate:
		dst = append(dst, byte(f.Step))
		dst = appendString(dst, f.From)
		return binary.AppendVarint(dst, f.Zxid)
	case Import:
		dst = binary.AppendUvarint(dst, uint64(len(f.Sessions)))
		for _, s := range f.Sessions {
			dst = binary.AppendVarint(binary.BigEndian.AppendUint64(dst, uint64(s.ID)), s.Timeout)
		}
		dst = binary.AppendUvarint(dst, uint64(len(f.Nodes)))
		for i := range f.Nodes {
			dst = appendNode(dst, &f.Nodes[i])
		}
	case Follow:
		dst = binary.AppendUvarint(dst, uint64(len(f.Followed)))
		for i := range f.Followed {
			dst = appendFollowed(dst, &f.Followed[i])
		}
	}
	return dst
}

// The fewest bytes that one element of these lists takes.
const (
	minForeignSession = 9
	minForeignNode    = 14
	minFollowed       = 12
	minFollowedOp     = 2
)

func readForeign(r *reader, kind Kind) *Foreign {
	f := &Foreign{Place: r.Uvarint()}
	switch kind {
	case Migrate:
		f.Step, f.From, f.Zxid = Step(r.Byte()), r.Text(), r.Varint()
		if f.Step < StepStart || f.Step > StepForce {
			r.Fail("the step %d of a migration is unknown", f.Step)
		}
	case Import:
		f.Sessions = readList(r, minForeignSession, func(r *reader) ForeignSession {
			return ForeignSession{ID: int64(r.Fixed64()), Timeout: r.Varint()}
		})
		f.Nodes = readList(r, minForeignNode, readNode)
	case Follow:
		f.Followed = readList(r, minFollowed, readFollowed)
	}
	return f
}

// stats are the numbers of a node, in the order in which they are written.
func (n *ForeignNode) stats() [6]*int64 {
	s := &n.Stat
	return [...]*int64{&s.Czxid, &s.Mzxid, &s.Pzxid, &s.Ctime, &s.Mtime, &n.TTL}
}

func (n *ForeignNode) versions() [3]*int32 {
	return [...]*int32{&n.Stat.Version, &n.Stat.Cversion, &n.Stat.Aversion}
}

func appendNode(dst []byte, n *ForeignNode) []byte {
	dst = appendACL(appendData(appendString(dst, n.Path), n.Data), n.ACL)
	for _, v := range n.stats() {
		dst = binary.AppendVarint(dst, *v)
	}
	for _, v := range n.versions() {
		dst = binary.AppendVarint(dst, int64(*v))
	}
	dst = binary.AppendVarint(dst, n.Stat.EphemeralOwner)
	if n.Container {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func readNode(r *reader) ForeignNode {
	n := ForeignNode{Path: r.Text(), Data: r.Data(), ACL: readList(r, minACL, readACL)}
	for _, v := range n.stats() {
		*v = r.Varint()
	}
	for _, v := range n.versions() {
		*v = r.Int32()
	}
	n.Stat.EphemeralOwner = r.Varint()
	switch b := r.Byte(); b {
	case 0, 1:
		n.Container = b == 1
	default:
		r.Fail("a node has the flags %d", b)
	}
	return n
}

func appendFollowed(dst []byte, t *Followed) []byte {
	dst = binary.AppendVarint(binary.AppendVarint(dst, t.Zxid), t.Time)
	dst = binary.BigEndian.AppendUint64(dst, uint64(t.Session))
	dst = binary.AppendVarint(dst, t.Timeout)
	dst = binary.AppendUvarint(dst, uint64(len(t.Ops)))
	for i := range t.Ops {
		op := &t.Ops[i]
		dst = appendOp(dst, op)
		if !op.Kind.Info().Request.Version {
			dst = binary.AppendVarint(dst, int64(op.Version))
		}
	}
	return dst
}

func readFollowed(r *reader) Followed {
	t := Followed{Zxid: r.Varint(), Time: r.Varint(), Session: int64(r.Fixed64()), Timeout: r.Varint()}
	t.Ops = readList(r, minFollowedOp, func(r *reader) sdk.Op {
		ahead := *r
		if kind := sdk.OpKind(ahead.Int32()); kind.Info().Request.Ops || kind.Info().Request.Members || kind == sdk.OpKeys {
			r.Fail("an operation of kind %d cannot be followed", kind)
			return sdk.Op{}
		}
		op := readOp(r)
		if !op.Kind.Info().Request.Version {
			op.Version = r.Int32()
		}
		return op
	})
	return t
}
