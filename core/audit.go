package core

import (
	"cmp"
	"encoding/binary"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/core/admin/auditonce"
	"github.com/grove-coordination/grove/core/admin/control"
	"github.com/grove-coordination/grove/core/admin/frontends"
	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/base/varint"
	"github.com/grove-coordination/grove/core/keys"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// Audited is a write or an operator's request that a client of this node has asked for, and what came of it. Or it
// lists nodes that the server has deleted.
type Audited struct {
	Session int64
	Who     []sdk.Identity // the identities of the connection, its address included
	Claimed []sdk.Identity // those of Who that the server has not verified: digest logins, and what a plugin asserts
	Op      sdk.Op         // without data; it must not be changed
	Reply   sdk.Message    // of a write that was refused before it came to the log, without a zxid
	Reason  string         // why it was refused; "" if it was not, or if the code says everything; it quotes no data

	Validator string // the rule that refused the write

	Frontend string // the plugin through which the client came; "" for a built-in frontend

	Note *sdk.Note // of the write or the request; may be nil

	Ended []string // instead of Op: the ephemeral nodes that were deleted with the session

	// Cause is set instead of an Op when the server has deleted nodes: leaseExpired or leaseRevoked, with the id in Op.Lease,
	// nodeExpired for a container or a node with a time to live, or moduleUnused.
	Cause   string
	Deleted []string
	Cleared []string // the nodes of the lease that have only lost their data, because they have other children

	// Operation is set for an operator's request: reconfig, raiseLevel, migrate, backup, endSession, join, frontend or access.
	// Op then has only the kind of the operation that carried it, Reply has the server's last zxid, and the request
	// has failed if Reason is set.
	Operation string
	Request   string // what exactly the operator asked for

	packed packedNodes
}

// auditor reports to Config.Audit, which may be nil.
type auditor func(*Audited)

// naming returns an auditor that adds the name of each session's plugin, its client's address, and what is only claimed.
func (audit auditor) naming(plugins *frontends.Names, isSuper func(sdk.Identity) bool) auditor {
	if audit == nil {
		return nil
	}
	return func(a *Audited) {
		plugin, address := plugins.Origin(a.Session)
		a.Frontend = cmp.Or(a.Frontend, plugin)
		if ip := (sdk.Identity{Scheme: "ip", ID: address}); address != "" && !slices.Contains(a.Who, ip) {
			a.Who = append([]sdk.Identity{ip}, a.Who...) // first, because a line has room for only a few claims
		}
		a.Claimed = claimed(a.Who, a.Frontend, isSuper)
		audit(a)
	}
}

// claimed returns the identities that the server has not verified. Any password gives a digest identity, and the server
// knows the right one only for a superuser. Of a plugin's session it knows only the accounts, and which plugin it is.
func claimed(who []sdk.Identity, plugin string, isSuper func(sdk.Identity) bool) (list []sdk.Identity) {
	verified := func(id sdk.Identity) bool {
		switch {
		case id.Scheme == sdk.SchemeDigest:
			return isSuper(id)
		case id.Scheme == sdk.SchemeCredential:
			return true
		case (id.Scheme == sdk.SchemeSASL || id.Scheme == sdk.SchemeKeys) && accounts.LoggedIn(who, id.ID):
			return true
		}
		return plugin == "" || id == sdk.Identity{Scheme: sdk.SchemeFrontend, ID: plugin}
	}
	for _, id := range who {
		if !verified(id) && (id.Scheme != sdk.SchemeSuper || !slices.ContainsFunc(who, verified)) { // the server adds super for those
			list = append(list, id)
		}
	}
	return list
}

// write reports a write that was applied. The controller has already reported a reconfig, and keys a transaction on keys
// that has succeeded.
func (audit auditor) write(t *txn.Txn, reply *sdk.Message) {
	if audit != nil && isAudited(t.Op.Kind) && (t.Op.Kind != sdk.OpKeys || reply.Code != sdk.OK) {
		a := &Audited{Session: t.Session, Who: t.Identities, Op: withoutData(keys.Blamed(&t.Op, reply.Result.Path)), Reply: *reply}
		a.Note = t.Op.Note.Clone()
		makePlain(&a.Op, &reply.Result.Stat)
		for i := range reply.Result.Multi {
			makePlain(&a.Op.Ops[i], &reply.Result.Multi[i].Stat)
		}
		audit(a)
	}
}

// makePlain turns a write of ClickHouse Keeper into the ordinary create or delete, if the Stat of its result shows a change.
func makePlain(op *sdk.Op, changed *sdk.Stat) {
	if plain := op.Kind.Info().Plain; plain != 0 && *changed != (sdk.Stat{}) {
		op.Kind = plain
	}
}

// keys reports the puts and deletes that have taken effect in a transaction on keys, and several of them as a multi.
func (audit auditor) keys(t *txn.Txn, zxid int64, effects []tree.Effect) {
	a := &Audited{Session: t.Session, Who: t.Identities, Op: sdk.Op{Kind: sdk.OpMulti}, Reply: sdk.Message{Zxid: zxid}}
	a.Note = t.Op.Note.Clone()
	for e := range tree.All(effects) {
		switch {
		case e.Counted == nil: // a parent
		case e.Data == nil:
			a.add(keyDeleted, e.Path, 0)
		default:
			a.add(keyPut, e.Path, e.Counted.After.Lease)
		}
	}
	if len(a.Op.Ops) == 0 {
		return
	}
	if len(a.Op.Ops) == 1 && a.PackedBytes() == 0 {
		a.Op, a.Reply.Result.Multi = a.Op.Ops[0], nil
	}
	audit(a)
}

func isAudited(kind sdk.OpKind) bool { return kind.Writes() && kind.Info().Audit != "" }

// hiddenReason replaces a reason that may quote the data of the write, or of nodes that a validator has read.
const hiddenReason = "the reason may quote data: 'grove validator denials' shows it"

// refusal reports a write that was refused before it came to the log. It ignores a nil refusal.
func (audit auditor) refusal(session int64, plugin string, who []sdk.Identity, op *sdk.Op, refusal *sdk.Rejection) {
	if audit == nil || refusal == nil || !isAudited(op.Kind) {
		return
	}
	copied := withoutData(keys.Blamed(op, refusal.Path))
	fsm.ClonePaths(&copied) // op is lent
	ownACL(&copied)
	a := &Audited{Session: session, Frontend: plugin, Who: who, Op: copied, Reply: sdk.Message{Code: refusal.Code}, Reason: refusal.Reason}
	a.Note = validNote(op.Note)
	if a.Validator = refusal.Validator; a.Validator != "" || refusal.Private {
		a.Reason = hiddenReason
	}
	audit(a)
}

// operator reports an operator's request.
func (audit auditor) operator(o control.Outcome) {
	if audit != nil {
		audit(&Audited{
			Session: o.By.Session, Who: o.By.Identities, Op: sdk.Op{Kind: o.Carrier}, Reply: sdk.Message{Zxid: o.Zxid, Code: o.Code},
			Reason: o.Failure, Operation: o.Operation, Request: o.Details, Note: validNote(&sdk.Note{Message: o.By.Message}),
		})
	}
}

// validNote returns a copy of a note, or nil. A request can be refused before the server has checked its note.
func validNote(note *sdk.Note) *sdk.Note {
	if note == nil || note.Validate() != nil {
		return nil
	}
	return note.Clone()
}

// ownACL gives an operation a copy of its ACL.
func ownACL(op *sdk.Op) {
	op.ACL = slices.Clone(op.ACL)
	for i, entry := range op.ACL {
		op.ACL[i].Identity = sdk.Identity{Scheme: strings.Clone(entry.Identity.Scheme), ID: strings.Clone(entry.Identity.ID)}
	}
	for i := range op.Ops {
		ownACL(&op.Ops[i])
	}
}

// withoutData copies an operation, and leaves out its note, and its data, members and keys, which may be large.
func withoutData(op *sdk.Op) sdk.Op {
	copied := *op
	copied.Data, copied.Members, copied.Keys = nil, nil, nil
	copied.Note = nil
	copied.Ops = make([]sdk.Op, len(op.Ops))
	for i := range op.Ops {
		copied.Ops[i] = withoutData(&op.Ops[i])
	}
	return copied
}

// auditedTogether is about the memory of the nodes that one Audited lists.
const auditedTogether = 512 << 10

// nodeFate says in which list of an Audited a node belongs.
type nodeFate byte

const (
	nodeEnded nodeFate = iota
	nodeDeleted
	nodeCleared
	keyDeleted
	keyPut
)

// packedNodes holds the nodes of a transaction that do not fit the lists of its Audited. Each has its fate, its lease, the
// length of the prefix that it shares with the path before, and the rest of its path.
type packedNodes struct {
	listed int // about the bytes of the nodes in the lists
	bytes  []byte
	last   string
}

// add notes a node. It may keep the path.
func (a *Audited) add(fate nodeFate, path string, lease int64) {
	p := &a.packed
	if p.listed >= auditedTogether {
		p.add(fate, path, lease)
		return
	}
	const opBytes = 512
	p.listed += opBytes + len(path)
	switch fate {
	case nodeEnded:
		a.Ended = append(a.Ended, path)
	case nodeDeleted:
		a.Deleted = append(a.Deleted, path)
	case nodeCleared:
		a.Cleared = append(a.Cleared, path)
	default:
		op := sdk.Op{Kind: sdk.OpDelete, Path: path}
		if fate == keyPut {
			op.Kind, op.Lease = sdk.OpPut, lease
		}
		a.Op.Ops, a.Reply.Result.Multi = append(a.Op.Ops, op), append(a.Reply.Result.Multi, sdk.OpResult{})
	}
}

func (p *packedNodes) add(fate nodeFate, path string, lease int64) {
	shared := 0
	for shared < min(len(path), len(p.last)) && path[shared] == p.last[shared] {
		shared++
	}
	for _, n := range [...]int64{int64(fate), lease, int64(shared), int64(len(path) - shared)} {
		p.bytes = binary.AppendUvarint(p.bytes, uint64(n))
	}
	p.bytes, p.last = append(p.bytes, path[shared:]...), path
}

// PackedBytes returns the memory of the nodes that only Parts lists.
func (a *Audited) PackedBytes() int { return len(a.packed.bytes) }

// Parts yields the Audited itself. For a transaction with very many nodes it then yields copies, which list the further
// ones. See Config.AuditReadsParts.
func (a *Audited) Parts() iter.Seq[*Audited] {
	return func(yield func(*Audited) bool) {
		r, path, part := varint.NewReader(a.packed.bytes), "", *a
		for part.packed = (packedNodes{}); yield(new(part)) && len(r.Rest()) > 0; part.packed = (packedNodes{}) {
			part.Ended, part.Deleted, part.Cleared, part.Op.Ops, part.Reply.Result.Multi = nil, nil, nil, nil, nil
			for len(r.Rest()) > 0 && part.packed.listed < auditedTogether {
				fate, lease, shared := r.Uvarint(), r.Uvarint(), r.Uvarint()
				path = path[:shared] + string(r.Bytes())
				part.add(nodeFate(fate), path, int64(lease))
			}
		}
	}
}

// unpacking returns an auditor that reports each part, unless the given one reads the parts itself.
func (audit auditor) unpacking(readsParts bool) auditor {
	if audit == nil || readsParts {
		return audit
	}
	return func(a *Audited) {
		for part := range a.Parts() {
			audit(part)
		}
	}
}

// endAuditor reports the nodes that the server deletes when a session, a lease or a node's own time ends. Apply holds the
// state during each call.
type endAuditor struct {
	audit       auditor
	chooser     *auditonce.Chooser
	connections *connections
	leadership  *leadership
	state       *fsm.State
}

// session reports the ephemeral nodes of a session that ends. The state still has them.
func (e *endAuditor) session(id int64) {
	if e.audit == nil || e.state.Migration.Follows() { // the sessions belong to the ensemble, which audits them
		return
	}
	a, known := &Audited{Session: id}, false
	for path := range tree.EachEphemeral(e.state.Tree, id) {
		a.add(nodeEnded, path, 0)
	}
	if len(a.Ended) > 0 {
		a.Who, known = e.connections.client(id)
		e.report(a, known)
	}
}

// nodes reports the effects of a sweep, or of the revocation of a lease.
func (e *endAuditor) nodes(notice fsm.Notice) {
	if e.audit == nil {
		return
	}
	a, own := &Audited{Cause: "nodeExpired"}, e.leadership.OwnTerm() != 0
	switch t := notice.Record; {
	case notice.Kind == fsm.LeaseRevoked:
		a.Cause, a.Op.Lease, a.Session = "leaseRevoked", t.Op.Lease, t.Session
		a.Note = t.Op.Note.Clone()
		a.Who, own = e.connections.client(t.Session)
	case t.Kind == txn.Discard:
		a.Cause = "moduleUnused"
	case sdk.Below(t.Op.Path, sdk.LeasesRoot):
		_, name := sdk.SplitPath(t.Op.Path)
		a.Cause = "leaseExpired"
		a.Op.Lease, _ = strconv.ParseInt(name, 10, 64) // the name of a lease is its id
	}
	for effect := range tree.All(notice.Effects) {
		switch {
		case sdk.Below(effect.Path, sdk.LeasesRoot):
		case effect.Kind == sdk.Deleted:
			a.add(nodeDeleted, strings.Clone(effect.Path), 0)
		case effect.Kind == sdk.Changed:
			a.add(nodeCleared, strings.Clone(effect.Path), 0)
		}
	}
	if len(a.Deleted)+len(a.Cleared) > 0 {
		e.report(a, own)
	}
}

// report writes the lines of the current transaction if they are this server's, and otherwise offers them.
func (e *endAuditor) report(a *Audited, own bool) {
	a.Reply.Zxid = e.state.Zxid
	line := auditonce.Line{Zxid: e.state.Zxid, Time: e.state.Time, Write: func() { e.audit(a) }}
	if own {
		e.chooser.Write(line)
	} else {
		e.chooser.Offer(line)
	}
}
