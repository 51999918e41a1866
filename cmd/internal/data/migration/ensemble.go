package migration

import (
	"context"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper/learner"
	"github.com/grove-coordination/grove/adapters/zookeeper/zkdata"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// Ensemble implements core.Ensemble.
type Ensemble struct{ learner.Ensemble }

var (
	_ core.Ensemble    = (*Ensemble)(nil)
	_ core.StopChecker = (*Ensemble)(nil)
)

// Leader implements core.Ensemble.
func (e *Ensemble) Leader(ctx context.Context, servers string) (leader string, err error) {
	list, err := learner.Servers(servers)
	if err != nil {
		return "", err
	}
	return e.Ensemble.Leader(ctx, list)
}

// Running implements core.Ensemble.
func (e *Ensemble) Running(ctx context.Context, voters string) (running, all int, err error) {
	list := strings.Split(voters, ",")
	running, err = e.Ensemble.Running(ctx, list)
	return running, len(list), err
}

// CheckStopped implements core.StopChecker.
func (e *Ensemble) CheckStopped(ctx context.Context, servers, voters string, confirmed []string) error {
	list, err := learner.Servers(servers)
	if err != nil {
		return err
	}
	quorum, err := learner.ParseQuorum(voters)
	if err != nil {
		return err
	}
	return e.Ensemble.CheckStopped(ctx, list, quorum, confirmed)
}

// Observe implements core.Ensemble.
func (e *Ensemble) Observe(ctx context.Context, servers string, zxid int64, to core.Copier) error {
	list, err := learner.Servers(servers)
	if err != nil {
		return err
	}
	plain := &events{Copier: to}
	if to, ok := to.(core.VoterCopier); ok {
		return e.Ensemble.Observe(ctx, list, zxid, quorumEvents{plain, to})
	}
	return e.Ensemble.Observe(ctx, list, zxid, plain)
}

// quorumEvents also passes on what the observer finds out about the voting servers.
type quorumEvents struct {
	*events
	to core.VoterCopier
}

var _ learner.QuorumEvents = quorumEvents{}

// Known implements learner.QuorumEvents.
func (e quorumEvents) Known() learner.Quorum {
	quorum, _ := learner.ParseQuorum(e.to.KnownVoters()) // the leader's configuration replaces a damaged text
	return quorum
}

// Quorum implements learner.QuorumEvents.
func (e quorumEvents) Quorum(q learner.Quorum) error { return e.to.Voters(q.String()) }

// StoppedIf implements learner.QuorumEvents.
func (e quorumEvents) StoppedIf(hosts []string) error { return e.to.StoppedIf(hosts) }

// events passes on what the leader sends.
type events struct {
	core.Copier
	odd map[int64]bool // sessions whose id may look like a time to live
}

var _ learner.Events = (*events)(nil)

// Begin implements learner.Events.
func (e *events) Begin(zxid int64) error {
	e.odd = make(map[int64]bool)
	return e.Copier.Begin(zxid)
}

// Voters implements learner.Events.
func (e *events) Voters(voters []string) error { return e.Copier.Voters(strings.Join(voters, ",")) }

// Session implements zkdata.Visitor.
func (e *events) Session(s zkdata.Session) error {
	if high := uint64(s.ID) >> 56; high == 0xff || high == 0x80 {
		e.odd[s.ID] = true
	}
	return e.Copier.Session(txn.ForeignSession{ID: s.ID, Timeout: int64(s.Timeout)})
}

// Node implements zkdata.Visitor.
func (e *events) Node(n *zkdata.Node) error {
	owner := zkdata.ReadOwner(n.Stat.Owner, func(id int64) bool { return e.odd[id] })
	return e.Copier.Node(&txn.ForeignNode{
		Path: n.Path, Data: n.Data, ACL: n.ACL, TTL: owner.TTL, Container: owner.Container,
		Stat: sdk.Stat{
			Czxid: n.Stat.Czxid, Mzxid: n.Stat.Mzxid, Ctime: n.Stat.Ctime, Mtime: n.Stat.Mtime, Pzxid: n.Stat.Pzxid,
			Version: n.Stat.Version, Cversion: n.Stat.Cversion, Aversion: n.Stat.Aversion, EphemeralOwner: owner.Session,
		},
	})
}

// Txn implements learner.Events.
func (e *events) Txn(t *zkdata.Txn) error {
	f := txn.Followed{Zxid: t.Zxid, Time: t.Time, Session: t.Session}
	if t.Type == zkdata.CreateSession {
		f.Timeout = int64(t.Timeout)
	} else {
		f.Ops = results(nil, &t.Op)
	}
	return e.Transaction(&f)
}

// results appends what an operation has done.
func results(dst []sdk.Op, o *zkdata.Op) []sdk.Op {
	op := sdk.Op{Kind: o.Type, Path: o.Path, Data: o.Data, ACL: o.ACL, Version: o.ParentCversion}
	switch o.Type {
	case sdk.OpCreate, sdk.OpCreate2:
		if o.Ephemeral {
			op.Mode = sdk.ModeEphemeral
		}
	case sdk.OpCreateContainer:
		op.Mode = sdk.ModeContainer
	case sdk.OpCreateTTL:
		op.Mode, op.TTL = sdk.ModeTTL, o.TTL
	case sdk.OpDelete, zkdata.DeleteContainer:
		op.Kind = sdk.OpDelete
	case sdk.OpSetData, sdk.OpSetACL:
		op.Version = o.Version
	case sdk.OpCloseSession:
		// A copy that was made meanwhile may lack the ephemeral nodes, and their parents show that they were deleted.
		dst = append(dst, op)
		for _, path := range o.Paths {
			dst = append(dst, sdk.Op{Kind: sdk.OpDelete, Path: path})
		}
		return dst
	case sdk.OpMulti:
		for i := range o.Ops {
			if o.Ops[i].Type == sdk.OpError {
				return dst // nothing of it has been done
			}
		}
		for i := range o.Ops {
			dst = results(dst, &o.Ops[i])
		}
		return dst
	default: // errors and checks have no effect, and the members of the ensemble are not those of this cluster
		return dst
	}
	return append(dst, op)
}
