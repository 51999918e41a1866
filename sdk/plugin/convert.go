package plugin

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// each turns every element of a list; an empty list becomes nil.
func each[A, B any](list []A, turn func(A) B) []B {
	if len(list) == 0 {
		return nil
	}
	out := make([]B, len(list))
	for i, a := range list {
		out[i] = turn(a)
	}
	return out
}

func texts(list []string) [][]byte { return each(list, func(s string) []byte { return []byte(s) }) }
func textsOf(list [][]byte) []string {
	return each(list, func(b []byte) string { return string(b) })
}

func identity(id sdk.Identity) *pluginpb.Identity {
	return &pluginpb.Identity{Scheme: []byte(id.Scheme), Id: []byte(id.ID)}
}

func identityOf(id *pluginpb.Identity) sdk.Identity {
	return sdk.Identity{Scheme: string(id.GetScheme()), ID: string(id.GetId())}
}

// who leaves out the identity that nearly every operation is without.
func who(id sdk.Identity) *pluginpb.Identity {
	if id == (sdk.Identity{}) {
		return nil
	}
	return identity(id)
}

func acl(entry sdk.ACL) *pluginpb.ACL {
	return &pluginpb.ACL{Perms: int32(entry.Perms), Identity: identity(entry.Identity)}
}

func aclOf(entry *pluginpb.ACL) sdk.ACL {
	return sdk.ACL{Perms: sdk.Perm(entry.GetPerms()), Identity: identityOf(entry.GetIdentity())}
}

func login(l sdk.Login) *pluginpb.Open {
	return &pluginpb.Open{
		SessionId:    l.SessionID,
		Password:     l.Password,
		TimeoutNanos: int64(l.Timeout),
		LastZxid:     l.LastZxid,
		Identities:   each(l.Identities, identity),
		Window:       messageWindow,
		ReadOnly:     l.ReadOnly,
		Address:      []byte(l.Address),
	}
}

func loginOf(l *pluginpb.Open) sdk.Login {
	return sdk.Login{
		SessionID:  l.GetSessionId(),
		Password:   l.GetPassword(),
		Timeout:    time.Duration(l.GetTimeoutNanos()),
		LastZxid:   l.GetLastZxid(),
		Identities: each(l.GetIdentities(), identityOf),
		ReadOnly:   l.GetReadOnly(),
		Address:    string(l.GetAddress()),
	}
}

func op(o *sdk.Op) *pluginpb.Op {
	return &pluginpb.Op{
		Kind:    int32(o.Kind),
		Path:    []byte(o.Path),
		Data:    o.Data,
		Acl:     each(o.ACL, acl),
		Mode:    int32(o.Mode),
		Version: o.Version,
		Watch:   o.Watch,
		Scheme:  []byte(o.Scheme),
		Who:     who(o.Who),
		Members: reshape(o.Members),
		Watches: watches(o.Watches),
		Ttl:     o.TTL,
		Type:    int32(o.Type),
		Ops:     each(o.Ops, func(sub sdk.Op) *pluginpb.Op { return op(&sub) }),

		Sequence: o.Sequence, Zxid: o.Zxid, Lease: o.Lease, After: []byte(o.After), Limit: o.Limit, Parents: int32(o.Parents),
		Revisions: revisions(o.Revisions), Keys: keyTxn(o.Keys), Note: note(o.Note),
	}
}

// opOf takes the operations of a multi or a multiRead, but not those of one inside it: there is no such thing, and the bare
// kind is enough for the core to say so.
func opOf(o *pluginpb.Op) sdk.Op {
	out := soleOp(o)
	out.Ops = each(o.GetOps(), soleOp)
	return out
}

func soleOp(o *pluginpb.Op) sdk.Op {
	return sdk.Op{
		Kind:    sdk.OpKind(o.GetKind()),
		Path:    string(o.GetPath()),
		Data:    o.GetData(),
		ACL:     each(o.GetAcl(), aclOf),
		Mode:    sdk.CreateMode(o.GetMode()),
		Version: o.GetVersion(),
		Watch:   o.GetWatch(),
		Scheme:  string(o.GetScheme()),
		Who:     identityOf(o.GetWho()),
		Members: reshapeOf(o.GetMembers()),
		Watches: watchesOf(o.GetWatches()),
		TTL:     o.GetTtl(),
		Type:    sdk.WatchType(o.GetType()),

		Sequence: o.GetSequence(), Zxid: o.GetZxid(), Lease: o.GetLease(), After: string(o.GetAfter()), Limit: o.GetLimit(),
		Parents: sdk.CreateMode(o.GetParents()), Revisions: revisionsOf(o.GetRevisions()), Keys: keyTxnOf(o.GetKeys()),
		Note: noteOf(o.GetNote()),
	}
}

func watches(w *sdk.Watches) *pluginpb.Watches {
	if w == nil {
		return nil
	}
	return &pluginpb.Watches{
		RelativeZxid: w.RelativeZxid, Data: texts(w.Data), Exist: texts(w.Exist), Child: texts(w.Child),
		Persistent: texts(w.Persistent), Recursive: texts(w.Recursive),
	}
}

func watchesOf(w *pluginpb.Watches) *sdk.Watches {
	if w == nil {
		return nil
	}
	return &sdk.Watches{
		RelativeZxid: w.RelativeZxid, Data: textsOf(w.Data), Exist: textsOf(w.Exist), Child: textsOf(w.Child),
		Persistent: textsOf(w.Persistent), Recursive: textsOf(w.Recursive),
	}
}

func reshape(r *sdk.Reshape) *pluginpb.Reshape {
	if r == nil {
		return nil
	}
	return &pluginpb.Reshape{
		Joining: []byte(r.Joining), Leaving: []byte(r.Leaving), Members: []byte(r.Members), Version: r.Version,
	}
}

func reshapeOf(r *pluginpb.Reshape) *sdk.Reshape {
	if r == nil {
		return nil
	}
	return &sdk.Reshape{
		Joining: string(r.GetJoining()), Leaving: string(r.GetLeaving()), Members: string(r.GetMembers()), Version: r.GetVersion(),
	}
}

func message(m *sdk.Message) *pluginpb.Message {
	out := &pluginpb.Message{Cookie: m.Cookie, Kind: int32(m.Kind), Code: int32(m.Code), Zxid: m.Zxid}
	if m.Event != nil {
		out.Event = &pluginpb.Event{Kind: int32(m.Event.Kind), Path: []byte(m.Event.Path), Zxid: m.Event.Zxid}
		return out
	}
	out.Result = result(&m.Result)
	return out
}

func messageOf(m *pluginpb.Message) sdk.Message {
	out := sdk.Message{
		Cookie: m.GetCookie(), Kind: sdk.OpKind(m.GetKind()), Code: sdk.Code(m.GetCode()), Zxid: m.GetZxid(),
		Result: resultOf(m.GetResult()),
	}
	if e := m.GetEvent(); e != nil {
		out.Event = &sdk.Event{Kind: sdk.EventKind(e.GetKind()), Path: string(e.GetPath()), Zxid: e.GetZxid()}
	}
	return out
}

func result(r *sdk.Result) *pluginpb.Result {
	return &pluginpb.Result{
		Path:     []byte(r.Path),
		Data:     r.Data,
		Stat:     stat(r.Stat),
		Acl:      each(r.ACL, acl),
		Children: texts(r.Children),
		Count:    r.Count,
		Who:      each(r.Who, identity),
		Multi:    each(r.Multi, opResult),
		Refusal:  refusal(r.Refusal),
		Warnings: each(r.Warnings, warning),

		Attributes: attributes(r.Attributes),
		Keys:       keyResult(r.Keys, nil),
	}
}

func opResult(o sdk.OpResult) *pluginpb.OpResult {
	return &pluginpb.OpResult{
		Kind: int32(o.Kind), Code: int32(o.Code), Path: []byte(o.Path), Stat: stat(o.Stat),
		Data: o.Data, Children: texts(o.Children),
	}
}

func resultOf(r *pluginpb.Result) sdk.Result {
	return sdk.Result{
		Path:     string(r.GetPath()),
		Data:     r.GetData(),
		Stat:     statOf(r.GetStat()),
		ACL:      each(r.GetAcl(), aclOf),
		Children: textsOf(r.GetChildren()),
		Count:    r.GetCount(),
		Who:      each(r.GetWho(), identityOf),
		Multi:    each(r.GetMulti(), opResultOf),
		Refusal:  refusalOf(r.GetRefusal()),
		Warnings: each(r.GetWarnings(), warningOf),

		Attributes: attributesOf(r.GetAttributes()),
		Keys:       keyResultOf(r.GetKeys(), new([]sdk.Key)),
	}
}

func opResultOf(o *pluginpb.OpResult) sdk.OpResult {
	return sdk.OpResult{
		Kind: sdk.OpKind(o.GetKind()), Code: sdk.Code(o.GetCode()), Path: string(o.GetPath()), Stat: statOf(o.GetStat()),
		Data: o.GetData(), Children: textsOf(o.GetChildren()),
	}
}

func refusal(r *sdk.Refusal) *pluginpb.Refusal {
	if r == nil {
		return nil
	}
	return &pluginpb.Refusal{
		Validator: []byte(r.Validator), Reason: []byte(r.Reason), Op: int32(r.Op), Path: []byte(r.Path), Code: int32(r.Code),
		NoRole: r.NoRole,
	}
}

func refusalOf(r *pluginpb.Refusal) *sdk.Refusal {
	if r == nil {
		return nil
	}
	return &sdk.Refusal{
		Validator: string(r.GetValidator()), Reason: string(r.GetReason()), Op: int(r.GetOp()), Path: string(r.GetPath()), Code: sdk.Code(r.GetCode()),
		NoRole: r.GetNoRole(),
	}
}

func warning(w sdk.Warning) *pluginpb.Warning {
	return &pluginpb.Warning{Validator: []byte(w.Validator), Reason: []byte(w.Reason), Op: int32(w.Op), Path: []byte(w.Path)}
}

func warningOf(w *pluginpb.Warning) sdk.Warning {
	return sdk.Warning{Validator: string(w.GetValidator()), Reason: string(w.GetReason()), Op: int(w.GetOp()), Path: string(w.GetPath())}
}

func attributes(a *sdk.Attributes) *pluginpb.Attributes {
	if a == nil {
		return nil
	}
	return &pluginpb.Attributes{Sequence: a.Sequence, Ttl: a.TTL, Lease: a.Lease, Revision: a.Revision, Container: a.Container}
}

func attributesOf(a *pluginpb.Attributes) *sdk.Attributes {
	if a == nil {
		return nil
	}
	return &sdk.Attributes{Sequence: a.GetSequence(), TTL: a.GetTtl(), Lease: a.GetLease(), Revision: a.GetRevision(), Container: a.GetContainer()}
}

// stat leaves out one that says nothing, as most replies have none.
func stat(s sdk.Stat) *pluginpb.Stat {
	if s == (sdk.Stat{}) {
		return nil
	}
	return &pluginpb.Stat{
		Czxid: s.Czxid, Mzxid: s.Mzxid, Ctime: s.Ctime, Mtime: s.Mtime,
		Version: s.Version, Cversion: s.Cversion, Aversion: s.Aversion, EphemeralOwner: s.EphemeralOwner,
		DataLength: s.DataLength, NumChildren: s.NumChildren, Pzxid: s.Pzxid,
	}
}

func statOf(s *pluginpb.Stat) sdk.Stat {
	return sdk.Stat{
		Czxid: s.GetCzxid(), Mzxid: s.GetMzxid(), Ctime: s.GetCtime(), Mtime: s.GetMtime(),
		Version: s.GetVersion(), Cversion: s.GetCversion(), Aversion: s.GetAversion(), EphemeralOwner: s.GetEphemeralOwner(),
		DataLength: s.GetDataLength(), NumChildren: s.GetNumChildren(), Pzxid: s.GetPzxid(),
	}
}

// messageSize is about what a message takes in a frame.
func messageSize(m *sdk.Message) int {
	size := 64 + len(m.Result.Path) + len(m.Result.Data) + namesSize(m.Result.Children) + keyResultSize(m.Result.Keys)
	if m.Event != nil {
		size += len(m.Event.Path)
	}
	if r := m.Result.Refusal; r != nil {
		size += len(r.Validator) + len(r.Reason) + len(r.Path)
	}
	for _, w := range m.Result.Warnings {
		size += 16 + len(w.Validator) + len(w.Reason) + len(w.Path)
	}
	for i := range m.Result.Multi {
		size += 96 + len(m.Result.Multi[i].Path) + len(m.Result.Multi[i].Data) + namesSize(m.Result.Multi[i].Children)
	}
	return size
}

func namesSize(names []string) int {
	size := 0
	for _, name := range names {
		size += len(name) + 4
	}
	return size
}

func transaction(t *sdk.Transaction) *pluginpb.Transaction {
	return &pluginpb.Transaction{
		Zxid: t.Zxid, Time: t.Time, Session: t.Session, Changes: each(t.Changes, change), Writer: writer(t.Writer), Note: note(t.Note),
	}
}

func transactionOf(t *pluginpb.Transaction) sdk.Transaction {
	return sdk.Transaction{
		Zxid: t.GetZxid(), Time: t.GetTime(), Session: t.GetSession(), Changes: each(t.GetChanges(), changeOf),
		Writer: writerOf(t.GetWriter()), Note: noteOf(t.GetNote()),
	}
}

func change(c sdk.Change) *pluginpb.Change {
	return &pluginpb.Change{
		Kind: int32(c.Kind), Path: []byte(c.Path), Data: c.Data, Version: c.Version, Owner: c.Owner, Private: c.Private,
		Previous: previous(c.Previous), Counted: counted(c.Counted), InSpace: c.InSpace,
	}
}

func changeOf(c *pluginpb.Change) sdk.Change {
	return sdk.Change{
		Kind: sdk.ChangeKind(c.GetKind()), Path: string(c.GetPath()), Data: c.GetData(), Version: c.GetVersion(), Owner: c.GetOwner(),
		Private: c.GetPrivate(), Previous: previousOf(c.GetPrevious()), Counted: countedOf(c.GetCounted()), InSpace: c.GetInSpace(),
	}
}

func note(n *sdk.Note) *pluginpb.Note {
	if n == nil {
		return nil
	}
	return &pluginpb.Note{Message: []byte(n.Message), Marker: []byte(n.Marker), Reverts: n.Reverts, BackTo: n.BackTo}
}

func noteOf(n *pluginpb.Note) *sdk.Note {
	if n == nil {
		return nil
	}
	return &sdk.Note{Message: string(n.GetMessage()), Marker: sdk.Marker(n.GetMarker()), Reverts: n.GetReverts(), BackTo: n.GetBackTo()}
}

func writer(w *sdk.Writer) *pluginpb.Writer {
	if w == nil {
		return nil
	}
	return &pluginpb.Writer{Users: each(w.Users, func(user string) []byte { return []byte(user) }), Address: []byte(w.Address)}
}

func writerOf(w *pluginpb.Writer) *sdk.Writer {
	if w == nil {
		return nil
	}
	return &sdk.Writer{Users: each(w.GetUsers(), func(user []byte) string { return string(user) }), Address: string(w.GetAddress())}
}

func previous(p *sdk.Previous) *pluginpb.Previous {
	if p == nil {
		return nil
	}
	return &pluginpb.Previous{Data: p.Data}
}

func previousOf(p *pluginpb.Previous) *sdk.Previous {
	if p == nil {
		return nil
	}
	return &sdk.Previous{Data: p.GetData()}
}

func counted(c *sdk.Counted) *pluginpb.Counted {
	if c == nil {
		return nil
	}
	return &pluginpb.Counted{
		Revision: c.Revision, Before: revisions(c.Before.Revisions), After: revisions(c.After.Revisions),
		LeaseBefore: c.Before.Lease, LeaseAfter: c.After.Lease,
	}
}

func countedOf(c *pluginpb.Counted) *sdk.Counted {
	if c == nil {
		return nil
	}
	return &sdk.Counted{
		Revision: c.GetRevision(),
		Before:   sdk.Value{Revisions: revisionsOf(c.GetBefore()), Lease: c.GetLeaseBefore()},
		After:    sdk.Value{Revisions: revisionsOf(c.GetAfter()), Lease: c.GetLeaseAfter()},
	}
}

func revisions(r sdk.Revisions) *pluginpb.Revisions {
	if r == (sdk.Revisions{}) {
		return nil
	}
	return &pluginpb.Revisions{Created: r.Created, Modified: r.Modified, Writes: r.Writes}
}

func revisionsOf(r *pluginpb.Revisions) sdk.Revisions {
	return sdk.Revisions{Created: r.GetCreated(), Modified: r.GetModified(), Writes: r.GetWrites()}
}

// transactionSize is about what a transaction takes in a frame.
func transactionSize(t *sdk.Transaction) int {
	size := 32
	if t.Note != nil {
		size += 32 + len(t.Note.Message)
	}
	if t.Writer != nil {
		size += len(t.Writer.Address)
		for _, user := range t.Writer.Users {
			size += 4 + len(user)
		}
	}
	for i := range t.Changes {
		size += changeSize(&t.Changes[i])
	}
	return size
}

// changeSize is about what a change takes in a frame.
func changeSize(c *sdk.Change) int {
	size := 24 + len(c.Path) + len(c.Data)
	if c.Previous != nil {
		size += 8 + len(c.Previous.Data)
	}
	if c.Counted != nil {
		size += 96
	}
	return size
}

func status(s sdk.Status) *pluginpb.Status {
	return &pluginpb.Status{
		NodeId: s.NodeID, Role: string(s.Role), Leader: s.Leader, Term: s.Term, Zxid: s.Zxid, Floor: s.Floor, Last: s.Last,
		Serving: s.Serving, Why: clean(s.Why), Warnings: each(s.Warnings, clean), Members: each(s.Members, member),
		Learners: each(s.Learners, clean), LoginRequired: s.LoginRequired, HasAccounts: s.HasAccounts,
		Nodes: s.Nodes, Ephemerals: s.Ephemerals, DataSize: s.DataSize, Frontend: clean(s.Frontend),
		Sessions: s.Sessions, Watches: s.Watches, WatchedPaths: s.WatchedPaths, InMemory: s.InMemory,
	}
}

func statusOf(s *pluginpb.Status) sdk.Status {
	return sdk.Status{
		NodeID: s.GetNodeId(), Role: sdk.Role(s.GetRole()), Leader: s.GetLeader(), Term: s.GetTerm(), Zxid: s.GetZxid(),
		Floor: s.GetFloor(), Last: s.GetLast(), Serving: s.GetServing(), Why: s.GetWhy(), Warnings: s.GetWarnings(),
		Members: each(s.GetMembers(), memberOf), Learners: s.GetLearners(), LoginRequired: s.GetLoginRequired(), HasAccounts: s.GetHasAccounts(),
		Nodes: s.GetNodes(), Ephemerals: s.GetEphemerals(), DataSize: s.GetDataSize(), Frontend: s.GetFrontend(),
		Sessions: s.GetSessions(), Watches: s.GetWatches(), WatchedPaths: s.GetWatchedPaths(), InMemory: s.GetInMemory(),
	}
}

func member(m sdk.Member) *pluginpb.Member {
	return &pluginpb.Member{Id: clean(m.ID), Addr: clean(m.Addr), Clients: clean(m.Clients), Observer: m.Observer}
}

func memberOf(m *pluginpb.Member) sdk.Member {
	return sdk.Member{ID: m.GetId(), Addr: m.GetAddr(), Clients: m.GetClients(), Observer: m.GetObserver()}
}

// clean makes text of our own fit for a protobuf string, which refuses what is not UTF-8.
func clean(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }

// sentinels are the errors that callers on either side tell apart.
var sentinels = map[pluginpb.Fault_Kind]error{
	pluginpb.Fault_NO_SESSION:     sdk.ErrNoSession,
	pluginpb.Fault_AHEAD:          sdk.ErrAhead,
	pluginpb.Fault_NOT_SERVING:    sdk.ErrNotServing,
	pluginpb.Fault_SESSION_CLOSED: sdk.ErrSessionClosed,
	pluginpb.Fault_DONE:           io.EOF,

	pluginpb.Fault_WRONG_LOGIN:     sdk.ErrWrongLogin,
	pluginpb.Fault_TOO_MANY_LOGINS: sdk.ErrTooManyLogins,
	pluginpb.Fault_NO_ACCOUNT:      sdk.ErrNoAccount,
	pluginpb.Fault_REVOKED:         sdk.ErrRevoked,
	pluginpb.Fault_RIGHTS_CHANGED:  sdk.ErrRightsChanged,
}

// crossed is an error that came over the border: the text it had there, and what it is.
type crossed struct {
	text string
	is   []error
}

func (e *crossed) Error() string   { return e.text }
func (e *crossed) Unwrap() []error { return e.is }

// errCoreGone is what everything in a plugin gets when the stream has ended.
var errCoreGone = &crossed{text: "the connection to the server has ended", is: []error{sdk.ErrSessionClosed, sdk.ErrNotServing, context.Canceled}}

func faultOf(err error) *pluginpb.Fault {
	fault := &pluginpb.Fault{Text: clean(err.Error())}
	for kind := range pluginpb.Fault_Kind(len(pluginpb.Fault_Kind_name)) {
		if is := sentinels[kind]; is != nil && errors.Is(err, is) {
			fault.Kinds = append(fault.Kinds, kind)
		}
	}
	if compacted, ok := errors.AsType[*sdk.CompactedError](err); ok {
		fault.CompactedFloor = &compacted.Floor
	}
	if compacted, ok := errors.AsType[*sdk.KeysCompactedError](err); ok {
		fault.KeysFloor = &compacted.Floor
	}
	if code, ok := errors.AsType[sdk.Code](err); ok {
		fault.Code = int32(code)
	}
	return fault
}

func errorOf(fault *pluginpb.Fault) error {
	err := &crossed{text: fault.GetText()}
	for _, kind := range fault.GetKinds() {
		if is := sentinels[kind]; is != nil {
			err.is = append(err.is, is)
		}
	}
	if fault != nil && fault.CompactedFloor != nil {
		err.is = append(err.is, &sdk.CompactedError{Floor: fault.GetCompactedFloor()})
	}
	if fault != nil && fault.KeysFloor != nil {
		err.is = append(err.is, &sdk.KeysCompactedError{Floor: fault.GetKeysFloor()})
	}
	if code := sdk.Code(fault.GetCode()); code != sdk.OK {
		err.is = append(err.is, code)
	}
	return err
}
