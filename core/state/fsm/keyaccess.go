package fsm

import (
	"fmt"
	"math"
	"slices"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// ACLsShow reports whether ACLs let a client read the node at a path, or the nearest one above if it is missing. For earlier
// values, the closings that the state has of the missing nodes on the way must let it read too.
func (s *State) ACLsShow(who []sdk.Identity, path string, earlier bool) bool {
	nearest, acl := tree.NearestACL(s.Tree, path)
	for at := path; earlier && len(at) > len(nearest); at, _ = sdk.SplitPath(at) {
		if permitted, _ := s.closings.permit(s.Accounts, who, at, 0); !permitted {
			return false
		}
	}
	return tree.PermitsAt(s.Accounts, acl, who, path, sdk.PermRead) || tree.SpaceAllows(s.Tree, s.Accounts, who, path, sdk.PermRead)
}

// ShowsKey reports whether roles and ACLs let a client read the node at a path. See ACLsShow for earlier.
func ShowsKey(s *State, who []sdk.Identity, path string, earlier bool) bool {
	most, least := s.Accounts.Rights(who, path)
	return least&sdk.PermRead != 0 || most&sdk.PermRead != 0 && s.ACLsShow(who, path, earlier)
}

// ShowsSpan reports whether ACLs let a client read a single key, or list the node above a range. The caller checks roles.
func ShowsSpan(s *State, who []sdk.Identity, root sdk.KeyRoot, span sdk.KeySpan) bool {
	if span.Single() {
		return ShowsKey(s, who, root.Path(span.Start), false)
	}
	return ignoresACLs(s, who, root, span) || accounts.ShowsRange(s.Accounts, s.Tree, who, root, span)
}

// ignoresACLs reports whether roles alone decide what a client reads in a span: it is an administrator or an etcd user.
func ignoresACLs(s *State, who []sdk.Identity, root sdk.KeyRoot, span sdk.KeySpan) bool {
	_, least := s.Accounts.Rights(who, root.Path(span.Start))
	return least&sdk.PermRead != 0
}

// RefuseKeyReads returns why an sdk.OpKeys would tell a client about keys that it may not read, or nil. As in etcd, both
// branches count.
func RefuseKeyReads(s *State, who []sdk.Identity, op *sdk.Op) *sdk.Rejection {
	if op.Kind != sdk.OpKeys || !op.Keys.Valid() || sdk.IsSuper(who) {
		return nil
	}
	return keyAccess{s, who, sdk.KeyRoot(op.Path)}.refuseTxn(op.Keys)
}

// keyAccess checks one transaction on keys. Its methods return the refusal, or nil.
type keyAccess struct {
	state *State
	who   []sdk.Identity
	root  sdk.KeyRoot
}

func (a keyAccess) refuseTxn(txn *sdk.KeyTxn) (refusal *sdk.Rejection) {
	for i := 0; i < len(txn.If) && refusal == nil; i++ {
		if !a.isQueueCheck(&txn.If[i]) {
			refusal = a.refuseRead(txn.If[i].Span, false)
		}
	}
	for _, branch := range [...][]sdk.KeyStep{txn.Then, txn.Else} {
		for i := 0; i < len(branch) && refusal == nil; i++ {
			refusal = a.refuseStep(&branch[i])
		}
	}
	return refusal
}

// isQueueCheck reports whether the etcd frontend, without a login, compares the create revision of a key. The frontend does
// that to withdraw a waiter from a lock, and the key ahead may be in a space. It checks its clients' comparisons itself.
func (a keyAccess) isQueueCheck(c *sdk.KeyComparison) bool {
	return c.Field == sdk.KeyCreated && c.Span.Single() && slices.Contains(a.who, tree.KeyClients) &&
		!slices.ContainsFunc(a.who, func(id sdk.Identity) bool { return id.Scheme == sdk.SchemeCredential })
}

// refuseStep also checks the writes whose outcome would tell whether a key exists. The tree checks the other writes.
func (a keyAccess) refuseStep(step *sdk.KeyStep) (refusal *sdk.Rejection) {
	span := step.Span
	switch step.Kind {
	case sdk.KeyNested:
		return a.refuseTxn(step.Txn)
	case sdk.KeyGet:
		return a.refuseRead(span, step.Query.CountOnly)
	case sdk.KeyDelete:
		refusal = a.refuseByRoles(span, sdk.PermDelete, "delete")
	case sdk.KeyPut:
		span.End = ""
		if step.KeepData || step.KeepLease {
			refusal = a.refuseByRoles(span, sdk.PermCreate|sdk.PermWrite, "write")
		}
	}
	if refusal == nil && step.Previous {
		return a.refuseRead(span, false)
	}
	return refusal
}

func (a keyAccess) refuseByRoles(span sdk.KeySpan, perm sdk.Perm, verb string) *sdk.Rejection {
	if a.state.Accounts.Version() == 0 {
		return nil
	}
	if _, all := accounts.AllowedKeys(a.state.Accounts, a.who, a.root, span, perm); all {
		return nil
	}
	refusal := &sdk.Rejection{Op: -1, Code: sdk.CodeNoAuth, Reason: "the client's roles do not let it " + verb + " " + describeSpan(span)}
	if perm != sdk.PermRead && span.Single() {
		refusal.Path = a.root.Path(span.Start)
	}
	return refusal
}

// refuseRead leaves the ACLs to the etcd frontend for that frontend's clients; see sdk.Host.CheckKeys.
func (a keyAccess) refuseRead(span sdk.KeySpan, countOnly bool) *sdk.Rejection {
	refusal := a.refuseByRoles(span, sdk.PermRead, "read")
	if refusal != nil || span.Empty() || span == (sdk.KeySpan{}) || slices.Contains(a.who, tree.KeyClients) {
		return refusal
	}
	span.Start = max(span.Start, "\x00")
	shown, view := ShowsSpan(a.state, a.who, a.root, span), tree.Keys(a.state.Tree, a.root)
	if shown && view != nil && !span.Single() && !countOnly && !ignoresACLs(a.state, a.who, a.root, span) {
		shown, _ = view.Readable(a.who, span, math.MaxInt)
	}
	if shown {
		return nil
	}
	return &sdk.Rejection{Op: -1, Code: sdk.CodeNoAuth, Reason: "an ACL does not let the client read " + describeSpan(span)}
}

func describeSpan(span sdk.KeySpan) string {
	if span.Single() {
		return fmt.Sprintf("the key %.200q", span.Start)
	}
	return fmt.Sprintf("all keys from %.200q to %.200q", span.Start, span.End)
}
