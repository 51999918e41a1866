package plugins

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/sdk"
)

// maxExplainedPath is the length of the longest path that a reason repeats.
const maxExplainedPath = 1024

// lacking returns the words that name a missing grant, and the remedy.
func lacking(grant string) string {
	return fmt.Sprintf("the frontend lacks the grant %s; add it to the frontend's entry in the server's configuration", grant)
}

// notGranted returns the error for a call that needs a grant. It wraps sdk.CodeNoAuth.
func notGranted(grant string) error { return fmt.Errorf("%w: %s", sdk.CodeNoAuth, lacking(grant)) }

// below returns the grant for a whole subtree, such as feed:/app/**.
func below(name, root string) string { return name + ":" + sdk.JoinPath(root, "**") }

// explain returns why the grant refuses an operation, or "" if it cannot tell.
func (g Grant) explain(op *sdk.Op) string {
	has := op.Kind.Info().Request
	if has.Ops {
		at := slices.IndexFunc(op.Ops, func(part sdk.Op) bool { return g.op(&part) != sdk.OK })
		if at >= 0 {
			return g.explain(&op.Ops[at])
		}
	}
	if len(op.Path) > maxExplainedPath {
		return lacking("for this path")
	}
	if err := sdk.ValidatePath(written(op)); has.Path && err != nil {
		return err.Error()
	}
	if grant := g.missing(op); grant != "" {
		return lacking(grant)
	}
	return ""
}

// missing returns a grant that a refused operation needs, or "". The operation is no multi.
func (g Grant) missing(op *sdk.Op) string {
	info, name := op.Kind.Info(), "read"
	if info.Modifies {
		name = "write"
	}
	switch has := &info.Request; {
	case op.Who != (sdk.Identity{}) && !g.mayBe(op.Who):
		return fmt.Sprintf("as:%.100s", op.Who.Scheme)
	case op.Lease > 0 && !g.mayLease(), has.Lease && !has.Path:
		return "leases"
	case has.Keys:
		return cmp.Or(missingBelow("feed", g.feed, op.Path), missingBelow("read", g.read, op.Path), missingBelow("write", g.write, op.Path), "leases")
	case info.Subtree, op.Kind == sdk.OpAddWatch && op.Type == sdk.WatchRecursive:
		return below(name, op.Path)
	case has.Path && written(op) != op.Path: // the name of a sequential node ends with its number
		return name + ":" + sdk.JoinPath(op.Path[:max(strings.LastIndexByte(op.Path, '/'), 1)], "*")
	case has.Path:
		return name + ":" + op.Path
	case has.Watches:
		return "read for the path of a watch"
	case has.Members:
		return "reconfig"
	case op.Kind == sdk.OpSASL:
		return "as:sasl"
	}
	return ""
}

func missingBelow(name string, globs []sdk.Glob, root string) string {
	if allowBelow(globs, root) == sdk.OK {
		return ""
	}
	return below(name, root)
}

// explainingSession gives the reply a Refusal if the operation lacks a grant or an ACL, for which the core sends only
// the code. It also adds the remedy to the core's refusals.
type explainingSession struct {
	*limitedSession
	grant Grant

	mu       sync.Mutex              // guards refusals
	refusals map[uint64]*sdk.Refusal // by the cookies of operations that wait for their replies
}

// Submit implements sdk.Session.
func (s *explainingSession) Submit(ctx context.Context, cookie uint64, op *sdk.Op) error {
	refusal := s.foresee(op)
	if refusal == nil {
		return s.limitedSession.Submit(ctx, cookie, op)
	}
	s.mu.Lock()
	s.refusals[cookie] = refusal
	s.mu.Unlock()
	err := s.limitedSession.Submit(ctx, cookie, op)
	if err != nil {
		s.take(cookie)
	}
	return err
}

// foresee returns the refusal that an operation will get, or nil.
func (s *explainingSession) foresee(op *sdk.Op) *sdk.Refusal {
	code, reason := s.grant.op(op), ""
	switch {
	case code == sdk.CodeNoAuth:
		reason = s.grant.explain(op)
	case code == sdk.OK && len(op.ACL) == 0 && slices.Contains(kindsWithACL, op.Kind):
		code, reason = sdk.CodeInvalidACL, "the ACL is empty; give it an entry, or leave the ACL to Create of sdk.Nodes or to a put"
	}
	if reason == "" {
		return nil
	}
	return &sdk.Refusal{Reason: reason, Path: strings.Clone(op.Path[:min(len(op.Path), maxExplainedPath)]), Code: code}
}

// kindsWithACL are the operations that fail without an ACL.
var kindsWithACL = []sdk.OpKind{sdk.OpCreate, sdk.OpCreate2, sdk.OpCreateContainer, sdk.OpCreateTTL, sdk.OpSetACL}

// Next implements sdk.Session.
func (s *explainingSession) Next(ctx context.Context, dst []sdk.Message) (int, error) {
	n, err := s.limitedSession.Next(ctx, dst)
	for i := range dst[:n] {
		m := &dst[i]
		if r := m.Result.Refusal; r != nil && r.Code == sdk.CodeNoAuth && r.Validator == "" {
			m.Result.Refusal = withRemedy(*r)
		}
		if m.Code == sdk.OK {
			continue
		}
		refusal := s.take(m.Cookie)
		if refusal != nil && refusal.Code == m.Code && m.Result.Refusal == nil { // the core may have found another fault first
			m.Result.Refusal = refusal
		}
	}
	return n, err
}

// withRemedy adds the remedy to a refusal by roles or an ACL, for which the core names only the cause.
func withRemedy(r sdk.Refusal) *sdk.Refusal {
	switch {
	case strings.HasPrefix(r.Reason, "no role of "):
		r.Reason += "; an owner of the space or an administrator can give one with grove user grant"
	case strings.HasPrefix(r.Reason, "the token "):
		r.Reason += "; log in with a token whose --allow covers it"
	case strings.HasSuffix(r.Reason, "has not logged in to an account"):
		r.Reason += "; log the client in, and open its session with the identities of that login"
	case strings.Contains(r.Reason, "the ACL of "):
		r.Reason += "; grove setacl changes it"
	}
	return &r
}

// take returns the refusal for a cookie, or nil, and forgets it.
func (s *explainingSession) take(cookie uint64) *sdk.Refusal {
	s.mu.Lock()
	defer s.mu.Unlock()
	refusal := s.refusals[cookie]
	delete(s.refusals, cookie)
	return refusal
}
