package http

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/grove-coordination/grove/adapters/http/internal/lock"
	"github.com/grove-coordination/grove/adapters/internal/jsonop"
	"github.com/grove-coordination/grove/sdk"
)

const (
	longestWait   = time.Hour              // of one request for a lock
	withdrawPause = 250 * time.Millisecond // between two attempts to withdraw a contender
)

// locks serves leases, and the locks and elections that they hold.
type locks struct {
	sessions *sessions // for the list of locks
}

func (l locks) routes() []route {
	return []route{
		{"POST /v1/lease", "", plain, withBody(l.grantLease)},
		{"PUT /v1/lease", "lease", renewing, l.renewLease},
		{"DELETE /v1/lease", "lease", releasing, l.revokeLease},
		{"GET /v1/lease", "lease", plain, l.getLease},
		{"GET /v1/leases", "after limit", plain, l.getLeases},
		{"POST /v1/lock", "", waiting, withBody(l.acquire)},
		{"DELETE /v1/lock", "path lease token", releasing, onPath(l.release)},
		{"GET /v1/lock", "path sync", plain, onPath(l.getHolder)},
		{"POST /v1/election", "", waiting, withBody(l.acquire)},
		{"PUT /v1/election", "", plain, withBody(l.proclaim)},
		{"DELETE /v1/election", "path lease token", releasing, onPath(l.release)},
		{"GET /v1/election", "path sync", plain, onPath(l.getHolder)},
		{"GET /v1/election/observe", "path sync", streaming, onPath(l.observe)},
		{"GET /v1/locks", "after no_leases", plain, l.getLocks},
	}
}

// lockSession lets package lock use the session of a request.
type lockSession struct {
	call   *call
	caller *caller
}

// Do implements lock.Session.
func (s lockSession) Do(ctx context.Context, op sdk.Op) (sdk.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	m, err := s.caller.do(ctx, &op)
	if i := slices.IndexFunc(m.Result.Multi, isForbidden); i >= 0 && op.Kind == sdk.OpMultiRead {
		if alone, _ := s.caller.do(ctx, &op.Ops[i]); alone.Code == sdk.CodeNoAuth { // only a single read names the missing right
			m = alone
		}
	}
	if err != nil {
		return m, err
	}
	m.Kind = 0 // the caller has sent no multi, so an error must not name a place in one
	return m, s.call.refused(&m)
}

func isForbidden(r sdk.OpResult) bool { return r.Code == sdk.CodeNoAuth }

// Notify implements lock.Session.
func (s lockSession) Notify(path string, wake func()) (stop func()) {
	return s.caller.waiters.add(path, wake)
}

// onLock runs f with the session of the caller, and converts the errors of package lock.
func onLock(c *call, who lock.Contender, f func(lock.Session) error) error {
	err := c.as(func(s *caller) error { return f(lockSession{c, s}) })
	if code, ok := errors.AsType[sdk.Code](err); ok {
		return answered(code, subject(&sdk.Op{Path: who.Path, Lease: who.Lease}, code))
	}
	switch err {
	case lock.ErrTaken:
		return &failure{http.StatusConflict, "Taken", who.Path + ": " + err.Error()}
	case lock.ErrWithdrawn:
		return &failure{http.StatusConflict, "Withdrawn", who.Path + ": " + err.Error()}
	case lock.ErrNotHolder:
		return errNotHolder(who.Path + ": " + err.Error())
	case lock.ErrNeedsToken:
		return bad("%s: %v", who.Path, err)
	}
	return err
}

func errNotHolder(message string) *failure {
	return &failure{http.StatusPreconditionFailed, "NotHolder", message}
}

// campaign is the body of a request that waits for a lock.
type campaign struct {
	candidate
	Wait int64 `json:"wait"`
}

// proclamation is the body of a request that replaces the data of a leader.
type proclamation struct {
	candidate
	Token int64 `json:"token"`
}

// candidate has the keys that the bodies of requests for locks share.
type candidate struct {
	Path  string `json:"path"`
	Lease string `json:"lease"`
	jsonop.Content
}

// parse returns the contender and its data.
func (b *candidate) parse() (who lock.Contender, data []byte, err error) {
	if err := validPath(b.Path); err != nil {
		return who, nil, err
	}
	if data, err = b.Bytes(); err != nil {
		return who, nil, err
	}
	id, err := jsonop.ParseLease(b.Lease)
	return lock.Contender{Path: b.Path, Lease: id}, data, err
}

// held is the answer to the holder of a lock.
type held struct {
	Path  string `json:"path"`
	Node  string `json:"node"`
	Token int64  `json:"token"`
	Lease string `json:"lease"`
}

// acquire waits for a lock or a leadership. If the caller does not get it, the lease leaves the queue.
func (l locks) acquire(c *call, body *campaign) (any, error) {
	who, data, err := body.parse()
	if err != nil {
		return nil, err
	}
	if body.Wait < 0 || body.Wait > longestWait.Milliseconds() {
		return nil, bad("wait: %d is not a number of milliseconds from 0 to %d", body.Wait, longestWait.Milliseconds())
	}
	wait := time.Duration(body.Wait) * time.Millisecond
	c.account.allowWriting(wait + 2*answerTimeout + writeTimeout)
	if err := c.account.charge(c.ctx, sdk.ForState, 0); err != nil {
		return nil, err
	}
	lasting, leave := c.lasting()
	defer leave()
	ctx, cancel := context.WithTimeout(lasting, wait+answerTimeout)
	defer cancel()
	request, answer := lock.NewRequest(who, data, wait), held{Path: who.Path, Lease: leaseID(who.Lease)}
	err = onLock(c.until(ctx), who, func(s lock.Session) (err error) {
		if answer.Node, answer.Token, err = request.Acquire(ctx, s); errors.Is(err, errLoginChanged) {
			return errNotSent // a repeated request never queues twice
		}
		return err
	})
	if lasting.Err() != nil { // the caller has gone, or must go to another member
		err = sentAway(lasting)
	}
	if err != nil {
		return nil, withdraw(c, request, err)
	}
	return answer, nil
}

// withdraw takes the contender of a failed request out of the queue, and returns the error for the caller. If that fails
// too, a caller that is still there is told so. For a caller that has gone, the server keeps trying.
func withdraw(c *call, request *lock.Request, cause error) error {
	if !request.Wrote() {
		return cause
	}
	ctx, cancel := context.WithTimeout(c.callers.ctx, answerTimeout)
	defer cancel()
	for {
		err := onLock(c.until(ctx), request.Contender, func(s lock.Session) error { return request.Withdraw(ctx, s) })
		if err == nil {
			return cause
		}
		f := explained(err)
		if c.r.Context().Err() != nil && f.status >= http.StatusInternalServerError {
			select {
			case <-time.After(withdrawPause):
				continue
			case <-ctx.Done():
			}
		}
		noteUnanswered(c.ctx)
		c.log.Warn("a lease may stay in the queue of a lock until it ends", "path", request.Path, "lease", request.Lease, "error", err)
		return f.saying("%v; the lease may still be in the queue: repeat the request, or revoke the lease", f)
	}
}

// release ends a hold, or takes a lease out of the queue. It succeeds also if there is nothing to release.
func (l locks) release(c *call, path string) (any, error) {
	id, err := jsonop.ParseLease(c.query.Get("lease"))
	if err != nil {
		return nil, err
	}
	token, err := c.query.number("token", 0, 1, 1<<63-1)
	if err != nil {
		return nil, err
	}
	who, released := lock.Contender{Path: path, Lease: id}, false
	err = onLock(c, who, func(s lock.Session) (err error) {
		released, err = who.Release(c.ctx, s, token)
		return err
	})
	return map[string]any{"path": path, "released": released}, err
}

// proclaim replaces the data of a leader.
func (l locks) proclaim(c *call, body *proclamation) (any, error) {
	who, data, err := body.parse()
	if err != nil {
		return nil, err
	}
	if body.Token <= 0 {
		return nil, bad("token is missing: the number in the answer to the campaign")
	}
	answer := held{Path: who.Path, Token: body.Token, Lease: leaseID(who.Lease)}
	err = onLock(c, who, func(s lock.Session) (err error) {
		answer.Node, err = who.Proclaim(c.ctx, s, body.Token, data)
		return err
	})
	return answer, err
}

// holder is the holder of a lock, or the leader of an election, in an answer.
type holder struct {
	Node  string `json:"node"`
	Token int64  `json:"token"`
	Lease string `json:"lease,omitempty"`
	shown
}

// lockState is the answer to a read of a lock, and the data of the event leader.
type lockState struct {
	Path    string  `json:"path"`
	Holder  *holder `json:"holder"`            // null if the lock is free
	Waiting *int    `json:"waiting,omitempty"` // not in an event
}

func stateOf(path string, h lock.Holder) lockState {
	if h.Node == "" {
		return lockState{Path: path}
	}
	return lockState{Path: path, Holder: &holder{h.Node, h.Token, leaseID(h.Lease), show(h.Data, false)}}
}

// getHolder includes every acknowledged write, also with sync=false.
func (l locks) getHolder(c *call, path string) (any, error) {
	var h lock.Holder
	err := onLock(c, lock.Contender{Path: path}, func(s lock.Session) (err error) {
		h, err = lock.Read(c.ctx, s, path)
		return err
	})
	state := stateOf(path, h)
	state.Waiting = &h.Waiting
	return state, err
}

// observe sends the leader as a server-sent event, and again whenever the leader or its data has changed. When the server
// can no longer know the leader, it sends the event unavailable and ends the stream.
func (l locks) observe(c *call, path string) (any, error) {
	ctx, leave := c.lasting()
	defer leave()
	var last []byte // the data of the last event
	err := onLock(c.until(ctx), lock.Contender{Path: path}, func(s lock.Session) error {
		return lock.Observe(ctx, s, path, heartbeat, func(h lock.Holder) error {
			if err := c.account.charge(ctx, sdk.ForWork, replyFactor*len(h.Data)); err != nil {
				return err
			}
			state, err := c.account.marshal(ctx, stateOf(path, h))
			if err != nil {
				return err
			}
			if last == nil {
				c.beginEvents()
			}
			event := ":\n\n" // a comment keeps the connection in use
			if !bytes.Equal(state, last) {
				if err := c.account.keep(ctx, sdk.ForWork, len(state)-len(last)); err != nil {
					return err
				}
				event, last = "event: leader\ndata: "+string(state)+"\n\n", state
			}
			return c.writeEvents([]byte(event))
		})
	})
	if ctx.Err() != nil {
		err = sentAway(ctx)
	}
	if last == nil {
		return nil, err
	}
	c.askToReconnect(explained(err))
	return nil, nil
}
