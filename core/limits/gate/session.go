package gate

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/limits/scheduler"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

const (
	// scarceBytes is how much a session may hold in requests and replies while the budget is used up, besides one more request.
	scarceBytes = 16 << 10
	// maxIdentityBytes is the size of all identities of a connection. Each write carries them, and the budget leaves so
	// little uncounted.
	maxIdentityBytes = 16 << 10
	// singleRun is how many writes in a row must come alone after a pipeline, in which one may do so by chance.
	singleRun = 4
	// pipelineBytes is how much a session holds in operations that wait when it begins to count as a pipeline.
	pipelineBytes = 2 << 10
	// rateBurst is the time whose writes a session may send at once after a pause.
	rateBurst = time.Second
	// ownWrite is the size of a write that is never too large for a frontend that keeps its own nodes.
	ownWrite = 1 << 20
)

// Session is the gate for one connection of a session. core/session calls it.
type Session struct {
	cfg      *Config
	client   *Client
	own      bool // the client ends with the session
	id       int64
	resumed  int64  // id if the session is older than the connection, or 0
	plugin   string // that has opened the session; "" for a built-in frontend
	readOnly bool
	end      func(why error)

	require    sdk.Requirement
	anyKeyUser bool // see sdk.Login

	nextWrite time.Time   // by the rate limit; only the goroutine that submits uses it
	stranger  atomic.Bool // the client has not met require yet
	throttled atomic.Bool // its last write had to wait for a turn
	pipelines atomic.Bool // it has held pipelineBytes since its last pause
	seat      scheduler.Seat
	releases  atomic.Int32 // of locks, in flight without a turn
	watches   *budget.Hold // the lock of the watch table guards it

	// The lock of the session guards the rest.
	work, replies *budget.Hold
	unsure        int  // writes that must still come alone until the client counts as one that waits for each
	slowed        bool // the last call of HasRoom has returned false
	closed        bool
}

// CheckLogin returns an error if the identities of a login are too long.
func CheckLogin(login *sdk.Login) error {
	if !fit(login.Identities) {
		return fmt.Errorf("%w: an identity may have %d bytes, and all together %d", sdk.CodeAuthFailed, sdk.MaxIdentity, maxIdentityBytes)
	}
	return nil
}

func fit(who []sdk.Identity) bool {
	total := 0
	for _, identity := range who {
		size := len(identity.Scheme) + len(identity.ID)
		if total += size; size > sdk.MaxIdentity {
			return false
		}
	}
	return total <= maxIdentityBytes
}

// Open returns the gate for a connection of a session. A login without a client of this gate gets one of its own.
func (g *Gate) Open(login *sdk.Login, info sdk.SessionInfo) *Session {
	c, given := login.Client.(*Client)
	if given = given && c.gate == g; !given {
		address := ""
		if i := slices.IndexFunc(login.Identities, func(id sdk.Identity) bool { return id.Scheme == "ip" }); i >= 0 {
			address = login.Identities[i].ID
		}
		c = g.Admit(cmp.Or(login.Frontend, "server"), address, nil)
	}
	s := &Session{
		cfg: &g.cfg, client: c, own: !given, id: info.ID, plugin: login.Frontend, readOnly: info.ReadOnly,
		work: c.account.Hold(), replies: c.account.Hold(), watches: c.account.Hold(),
		require: login.Require, anyKeyUser: login.AnyKeyUser, resumed: login.SessionID,
	}
	s.stranger.Store(!s.require.Admits(nil))
	return s
}

// OnGiveUp sets the function that ends the session when the budget gives its client up, which may have happened already.
func (s *Session) OnGiveUp(end func(why error)) {
	c := s.client
	c.mu.Lock()
	s.end, c.sessions = end, append(c.sessions, s)
	why := c.why
	c.mu.Unlock()
	if why != nil {
		end(fmt.Errorf("%w: %w", sdk.ErrSessionClosed, why))
	}
}

// Release frees the memory of a session that its frontend has closed, except that of its watches. The caller holds the
// lock of the session, as for the next two methods.
func (s *Session) Release() {
	s.Holds(0, 0)
	s.closed = true
	s.cfg.Connected.note(s, "")
	c := s.client
	if s.own {
		c.Close()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sessions = slices.DeleteFunc(c.sessions, func(other *Session) bool { return other == s })
}

// Holds notes the bytes of the session's operations that wait for their outcome, and of its outbox.
func (s *Session) Holds(work, replies int) {
	if s.closed {
		return
	}
	s.work.Note(sdk.ForWork, work)
	s.replies.Note(sdk.ForReply, replies)
	if was := s.pipelines.Load(); was && work == 0 || !was && work >= pipelineBytes {
		s.pipelines.Store(!was)
	}
}

// HasRoom reports whether a session that holds so many bytes may take one more operation. A session that holds nothing
// always may, so it waits only for its own operations and its own client.
func (s *Session) HasRoom(op *sdk.Op, held, inLog int) bool {
	info := op.Kind.Info()
	room := (held < scarceBytes || !s.cfg.Budget.UsedUp()) &&
		(!info.Writes || info.KeepsAlive || !s.hasBacklog(held-inLog))
	if !room && !s.slowed {
		s.client.frontend.limited[tooFast].Add(1)
	}
	s.slowed = !room
	return room
}

// Waits reports whether the session's frontend waits for the budget, and so cannot hear the client.
func (s *Session) Waits() bool { return s.client.waiting.Load() > 0 }

// Answered counts a reply, and the time since its request was submitted.
func (s *Session) Answered(kind sdk.OpKind, code sdk.Code, refusal *sdk.Refusal, took time.Duration) {
	s.client.frontend.answered(kind, code, refusal, took)
}

// Applied takes note of a write that came back from the log. Alone means that its client has sent nothing else meanwhile.
// The caller holds the state and the lock of the session.
func (s *Session) Applied(kind sdk.OpKind, took time.Duration, alone bool) {
	if s.unsure = max(s.unsure-1, 0); !alone {
		s.unsure = singleRun
	}
	if s.unsure == 0 && !kind.Info().KeepsAlive && kind != sdk.OpCloseSession {
		s.cfg.Scheduler.AnsweredSingle(took)
	}
}

// Delay counts a write against the rate limit, and returns how long it has to wait. Renewals, releases and other writes
// that add no data never wait.
func (s *Session) Delay(op *sdk.Op) time.Duration {
	if s.cfg.MaxWriteRate == 0 {
		return 0
	}
	if !mayGrow(op) {
		return 0
	}
	now := time.Now()
	if earliest := now.Add(-rateBurst); s.nextWrite.Before(earliest) {
		s.nextWrite = earliest
	}
	s.nextWrite = s.nextWrite.Add(time.Second / time.Duration(s.cfg.MaxWriteRate))
	delay := max(s.nextWrite.Sub(now), 0)
	if delay > 0 {
		s.client.frontend.limited[tooFast].Add(1)
	}
	return delay
}

// MaxMemory returns the bytes that one client may hold.
func (s *Session) MaxMemory() int64 { return s.cfg.Budget.ClientLimit() }

// Watches notes the bytes of the session's watches.
func (s *Session) Watches(bytes int) { s.watches.Note(sdk.ForState, bytes) }

// Exceeds counts that the session has met a limit of its own for watches or for unread messages.
func (s *Session) Exceeds(use sdk.MemoryUse) { s.client.count(&budget.Exceeded{Use: use}) }
