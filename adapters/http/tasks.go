package http

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// Caller carries out operations for the sender of a request, with its identities. Many goroutines may use it at once.
type Caller interface {
	// Do is as [sdk.Caller.Do]. If a write may have been applied, the error wraps [client.ErrUnknownOutcome].
	Do(ctx context.Context, op sdk.Op) (sdk.Result, error)
	// Credentials returns the login of the scheme digest that the request has sent, if any.
	Credentials() []client.Credential
	// LastZxid returns the zxid of the last reply.
	LastZxid() int64
	// Reserve waits until the task may take so many bytes, in addition to the data that it has read.
	Reserve(ctx context.Context, bytes int) error
}

// taskCaller implements Caller with the session of a request.
type taskCaller struct {
	call      *call
	keepsData bool // the task keeps the data that it reads, and not only the names
	zxid      *atomic.Int64
}

// LastZxid implements Caller.
func (t taskCaller) LastZxid() int64 { return t.zxid.Load() }

// Reserve implements Caller.
func (t taskCaller) Reserve(ctx context.Context, bytes int) error {
	return t.call.account.Reserve(ctx, bytes)
}

// Do implements Caller.
func (t taskCaller) Do(ctx context.Context, op sdk.Op) (sdk.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	var m sdk.Message
	err := t.call.until(ctx).as(func(s *caller) (err error) {
		m, err = s.doFor(ctx, t.call.account, &op)
		t.call.warnings.add(&m)
		return err
	})
	if m.Zxid != 0 {
		t.zxid.Store(m.Zxid)
	}
	if err == nil && !op.Kind.Writes() {
		err = t.pay(ctx, op.Path, &m.Result)
	}
	switch {
	case errors.Is(err, errLost), errors.Is(err, errLoginChanged):
		return m.Result, fmt.Errorf("%w: %w", sdk.CodeConnectionLoss, client.ErrUnknownOutcome)
	case errors.Is(err, errLate):
		return m.Result, fmt.Errorf("%w: %w", sdk.CodeOperationTimeout, client.ErrUnknownOutcome)
	case err != nil:
		return m.Result, err
	case isTooLarge(m.Result.Refusal):
		return m.Result, errTooLarge(m.Result.Refusal.Reason)
	case m.Code != sdk.OK && m.Result.Refusal != nil:
		return m.Result, m.Result.Refusal
	case m.Code == sdk.CodeSystemError:
		if shortage := t.call.refused(&m); shortage != nil {
			return m.Result, shortage
		}
	}
	return m.Result, m.Code.Err()
}

// pay charges what a task has read. It keeps the children of a node with their whole paths.
func (t taskCaller) pay(ctx context.Context, path string, r *sdk.Result) error {
	size := resultSize(r) + len(path)*len(r.Children)
	if !t.keepsData {
		size -= len(r.Data)
	}
	return t.call.account.keep(ctx, sdk.ForWork, size)
}

// Credentials implements Caller.
func (t taskCaller) Credentials() []client.Credential {
	if p := &t.call.proof; p.digest {
		return []client.Credential{{Scheme: sdk.SchemeDigest, Secret: []byte(p.user + ":" + p.password)}}
	}
	return nil
}

// errNoTask is the answer of a server whose Config lacks Subtrees or Rules.
var errNoTask = &failure{http.StatusNotImplemented, "Unimplemented", "this server was built without this route"}

var errSlowTask = &failure{http.StatusGatewayTimeout, "OperationTimeout", fmt.Sprintf(
	"the request has reached its limit of %v, and has changed nothing; 'grove export', 'grove import' and 'grove validator scan' have none",
	readingTaskTimeout)}

// parsingCost estimates the bytes that a task needs to parse a file or a rule. A value takes far more than its text, and
// most values end with a comma or a line.
func parsingCost(text []byte) int {
	return 4*len(text) + 128*(bytes.Count(text, []byte(","))+bytes.Count(text, []byte("\n")))
}

// taskFunc does the work of a task, and returns the body of the answer.
type taskFunc func(context.Context, Caller) (any, error)

// runTask runs a task. The sdk.Code in its error selects the status, and an error without one is a fault of the request.
// Only a task that reads gets the shorter timeout, because one that writes would end half done.
func runTask(caller taskCaller, onlyReads bool, work taskFunc) (any, error) {
	ctx := caller.call.ctx
	caller.zxid = new(atomic.Int64)
	if onlyReads {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, readingTaskTimeout, errSlowTask)
		defer cancel()
	}
	body, err := work(ctx, caller)
	if errors.Is(context.Cause(ctx), errSlowTask) { // a dry run may have taken it for a problem of the plan
		return nil, errSlowTask
	}
	if err == nil {
		return body, nil
	}
	f := explained(err)
	_, coded := errors.AsType[sdk.Code](err)
	if _, known := errors.AsType[*failure](err); !known && !coded && f.status == http.StatusInternalServerError {
		return nil, bad("%v", err)
	}
	return nil, f.saying("%v", err)
}
