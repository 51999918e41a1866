package http

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// call is one request, with its caller and its reply. The handlers of the routes use it.
type call struct {
	log      *slog.Logger
	w        http.ResponseWriter
	r        *http.Request
	ctx      context.Context
	callers  *callers
	login    login
	proof    proof
	query    query
	body     []byte // all of it has arrived before a handler gets the call
	account  *account
	outages  *sdk.OutageSignal
	warnings *warnings
	receipts *receipts
	receipt  *receipt // gets the answer; nil for most requests

	unchecked bool // the member could not check the login, so the caller may learn only the state of the members
}

// until returns the same request with another context, for work that outlasts the usual time for an answer.
func (c *call) until(ctx context.Context) *call {
	longer := *c
	longer.ctx = ctx
	return &longer
}

// lasting returns a context that ends when the client leaves or an outage begins.
func (c *call) lasting() (context.Context, context.CancelFunc) {
	return c.outages.WhileServing(c.r.Context())
}

// mostSessionsTried is how many sessions one request uses, beside those that the host ends for a change of the login.
const mostSessionsTried = 3

// as runs f with the session of the caller. If the session had ended before, as after a change of the leader or of the
// caller's roles, f runs again with another one. That session does not open if the login has ended.
func (c *call) as(f func(*caller) error) error {
	ended := errEnded
	for tried := 0; tried < mostSessionsTried; {
		session, err := c.callers.enter(c.ctx, c.login, &c.proof)
		if errors.Is(err, errNotSent) {
			tried++
			continue
		} else if err != nil {
			return err
		}
		err = f(session)
		session.entry.Leave()
		if !errors.Is(err, errNotSent) {
			return err
		}
		session.entry.End()
		if errors.Is(err, sdk.ErrOverwhelmed) {
			ended = errEnded.saying("%v", err)
		}
		if !errors.Is(err, sdk.ErrRevoked) {
			tried++
		}
	}
	return ended
}

// do carries out one operation about a path.
func (c *call) do(op sdk.Op) (m sdk.Message, err error) {
	err = c.as(func(s *caller) error {
		if m, err = s.doFor(c.ctx, c.account, &op); err != nil {
			return err
		}
		c.warnings.add(&m)
		if err := c.refused(&m); err != nil {
			return err
		}
		return answered(m.Code, subject(&op, m.Code))
	})
	if err == nil && !op.Kind.Writes() {
		err = c.account.work(c.ctx, replyFactor*resultSize(&m.Result))
	}
	return m, err
}

// refused returns why an operation failed, if a validator has refused it, or the server: for a missing right, a quota, its
// feature level, or lack of disk space or memory.
func (c *call) refused(m *sdk.Message) error {
	if m.Code == sdk.CodeUnimplemented || slices.ContainsFunc(m.Result.Multi, func(r sdk.OpResult) bool { return r.Code == sdk.CodeUnimplemented }) {
		return errLevel
	}
	if code := m.Code; code == sdk.CodeSystemError {
		if status, err := c.callers.host.Status(c.ctx); err == nil && status.Shortage() != "" {
			o := outcomes[code]
			return &failure{o.status, o.name, code.Error() + ": " + status.Shortage()}
		}
	}
	r := m.Result.Refusal
	if r == nil {
		return nil
	}
	if isTooLarge(r) {
		return errTooLarge(r.Reason)
	}
	if r.Validator == "" && r.Code == sdk.CodeBadArguments && c.lacksMessageLevel() {
		return bad("%s", r.Reason)
	}
	o, message := outcomes[r.Code], r.Path+": refused by the validator "+cmp.Or(r.Validator, path.Base(r.Path))+": "+r.Reason
	ownCheck := r.Validator == "" && (r.Code == sdk.CodeNoAuth || r.Code == sdk.CodeQuotaExceeded)
	if ownCheck {
		if message = answered(r.Code, r.Path).Error(); r.Reason != r.Code.Error() {
			message += ": " + strings.TrimPrefix(r.Reason, r.Code.Error()+": ")
		}
	}
	if m.Kind == sdk.OpMulti {
		message = fmt.Sprintf("ops[%d]: %s; nothing was changed", r.Op, message)
	}
	if ownCheck { // clients take the key refusal for a validator's
		return &failure{o.status, o.name, message}
	}
	return refusal{&failure{o.status, o.name, message}, r}
}

// identities returns those of the caller's session, as whoAmI shows them.
func (c *call) identities() (who []sdk.Identity, err error) {
	err = c.as(func(s *caller) error {
		m, err := s.ask(c.ctx, &sdk.Op{Kind: sdk.OpWhoAmI}) // it fails if the session has just lost a right
		who = m.Result.Who
		return err
	})
	return who, err
}

// proved returns the identities with which the caller reads without its session. They include the credential of a linked
// certificate, so a feed ends with the link.
func (c *call) proved() (who []sdk.Identity, err error) {
	err = c.as(func(s *caller) error {
		m, err := s.ask(c.ctx, &sdk.Op{Kind: sdk.OpWhoAmI})
		who = withCredentials(s.proved, m.Result.Who)
		return err
	})
	return who, err
}

// withCredentials returns a copy of who that also has the credentials among other identities. whoAmI does not mask these.
func withCredentials(who, others []sdk.Identity) []sdk.Identity {
	who = slices.Clone(who)
	for _, id := range others {
		if id.Scheme == sdk.SchemeCredential && !slices.Contains(who, id) {
			who = append(who, id)
		}
	}
	return who
}

// mayLearn reports whether the caller may know of a private node: it can read the node, or the node is gone and it can list
// the children of its parent.
func (c *call) mayLearn(path string) (may bool, err error) {
	ctx, cancel := context.WithTimeout(c.r.Context(), answerTimeout)
	defer cancel()
	err = c.until(ctx).as(func(s *caller) error {
		m, err := s.do(ctx, &sdk.Op{Kind: sdk.OpGetData, Path: path})
		if parent, _ := sdk.SplitPath(path); err == nil && m.Code == sdk.CodeNoNode && parent != "" {
			m, err = s.do(ctx, &sdk.Op{Kind: sdk.OpGetData, Path: parent})
		}
		may = err == nil && m.Code == sdk.OK
		return err
	})
	return may, err
}

// unansweredKey finds the flag that says that a write of a request has got no answer. The flag is in the request's context,
// because a handler may reword or replace the error of that write.
type unansweredKey struct{}

// trackUnanswered returns a context with a new flag.
func trackUnanswered(ctx context.Context) context.Context {
	return context.WithValue(ctx, unansweredKey{}, new(atomic.Bool))
}

// noteUnanswered sets the flag, if ctx belongs to a request.
func noteUnanswered(ctx context.Context) {
	flag, ok := ctx.Value(unansweredKey{}).(*atomic.Bool)
	if ok {
		flag.Store(true)
	}
}

// hasUnanswered reports whether the flag is set.
func hasUnanswered(ctx context.Context) bool {
	flag, ok := ctx.Value(unansweredKey{}).(*atomic.Bool)
	return ok && flag.Load()
}

// changesState reports whether an operation can change something. A sync and a question about accounts only travel as
// writes.
func changesState(op *sdk.Op) bool {
	if op.Kind == sdk.OpReconfig {
		request, _, _ := access.Parse(op.Members) // another reconfig has no action, and so counts as a change
		return !request.Do.Reads()
	}
	return op.Kind.Writes() && op.Kind != sdk.OpSync
}
