// Package reconfig changes the members of a running cluster. It turns one request into the steps that raft allows: add an
// observer, give it a vote, remove a member. If a step fails, it undoes the earlier ones.
//
// Package control passes it the requests of operators, after it has checked their permission. Package roster plans a change,
// and core/replica carries out each step. On the leader, this package also gives votes to members that were not ready when
// they were added.
package reconfig

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/base/poll"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/replica/timescale"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// Log is the part of replica.Log that changes members. Each change names the index of the member list that it is based on,
// and returns the index of the list that it made.
type Log interface {
	Status() replica.Status
	CheckRuns(ctx context.Context, m cluster.Member) error
	HaveMajority(ctx context.Context, voters []cluster.Member) bool
	AddObserver(ctx context.Context, m cluster.Member, after uint64) (now uint64, err error)
	Promote(ctx context.Context, id string, after uint64) (now uint64, err error)
	GiveVote(ctx context.Context, m cluster.Member, after uint64) (now uint64, err error)
	Remove(ctx context.Context, id string, after uint64) (now uint64, err error)
	HandOver(ctx context.Context) error
}

// Proposer puts records into the log.
type Proposer interface {
	// Propose waits for room in the log, and not for the commit.
	Propose(ctx context.Context, record txn.Txn) error
	// TryInTerm proposes a record that counts only in the given term of this leader. It does not wait.
	TryInTerm(term uint64, record txn.Txn) error
}

// Leadership tells what the server knows of the leader.
type Leadership interface {
	// OwnTerm returns the term in which the server leads, or 0.
	OwnTerm() uint64
	// LeaderTerm returns the term of the current leader, or 0 if there is none.
	LeaderTerm() uint64
	// NotServing returns why the server serves no sessions, or nil.
	NotServing() error
}

// Config connects a Service to its server.
type Config struct {
	ID          string        // of the server
	Disabled    bool          // refuse every change
	JoinTimeout time.Duration // how long a new voter may take to copy the log
	HandOver    bool          // a leader that removes itself hands over first, so that it can serve its sessions a little longer

	Scale timescale.Scale // lengthens the waits for the leader

	Log        Log
	Proposer   Proposer
	Leadership Leadership
	Store      *store.Store
	Disconnect func(session int64, why error) // ends the connection of a session to this server
	Logger     *slog.Logger
}

// Service changes the members for the clients of one server, one change at a time. The log detects changes that other
// servers make meanwhile.
type Service struct {
	cfg  Config
	busy atomic.Bool  // a change is under way
	kept atomic.Int64 // the session that outlives the leader, or 0; see remove.go
}

// New returns a service. The caller runs GiveVotes, and calls EndExpiredHold regularly.
func New(cfg Config) *Service { return &Service{cfg: cfg} }

// Validate implements control.Members.
func (s *Service) Validate(request *sdk.Reshape) error {
	switch {
	case s.cfg.Disabled:
		return errDisabled
	case s.busy.Load():
		return sdk.CodeReconfigInProgress
	}
	_, err := s.plan(request)
	return err
}

// maxPlans limits how often Change plans one request.
const maxPlans = 3

// Change implements control.Members. It carries out all steps. The session then proposes the request as a write, whose reply
// is the new member list, unless the verdict already has a reply.
func (s *Service) Change(ctx context.Context, sessionID int64, request *sdk.Reshape) (session.Verdict, error) {
	if s.cfg.Disabled {
		return session.Verdict{}, errDisabled
	}
	if !s.busy.CompareAndSwap(false, true) {
		return session.Verdict{}, sdk.CodeReconfigInProgress
	}
	defer s.busy.Store(false)
	version := request.Version
	for plans := 1; ; plans++ {
		poll.Until(ctx, nextLeaderTimeout, func() bool { return s.cfg.Leadership.LeaderTerm() != 0 })
		poll.Until(ctx, 2*holdTimeout, func() bool { return !s.cfg.held() }) // another server may be changing the members
		request.Version = version
		c, err := s.plan(request)
		if err == nil && c.basedOn == 0 {
			err = fmt.Errorf("%w: this server does not know the members of the cluster yet: try again", sdk.CodeSystemError)
		}
		if err != nil {
			return session.Verdict{}, err
		}
		c.session = sessionID
		verdict, err := c.run(ctx)
		if errors.Is(err, replica.ErrNoLeader) { // the step may have taken effect, so the client must not get a refusal
			s.cfg.Disconnect(sessionID, fmt.Errorf("%w: %w", sdk.ErrSessionClosed, err))
		}
		// A follower may have planned with a list that the leader had already replaced. If the client asked for no
		// particular version, and the log has refused the first step at once, that is no reason to refuse the client.
		outdated := errors.Is(err, membership.ErrChanged) && version == anyVersion && !c.begun
		if !outdated || plans == maxPlans || !c.awaitNewerList(ctx) {
			return verdict, withCode(err)
		}
	}
}

// anyVersion in a request accepts every version of the member list.
const anyVersion = -1

// plan checks the version and the text of a request, and returns the change that it asks for.
func (s *Service) plan(request *sdk.Reshape) (c *change, err error) {
	s.cfg.Store.View(func(state *fsm.State) {
		c = &change{
			Config: &s.cfg, kept: &s.kept, request: request, version: state.MemberList().Stat.Mzxid,
			basedOn: s.cfg.Log.Status().MembersIndex, // never newer than the state
		}
		if request.Version != anyVersion && request.Version != c.version {
			err = fmt.Errorf("%w: the request is for version %x of the member list, which has version %x", sdk.CodeBadVersion, request.Version, c.version)
		} else if c.plan, err = state.Roster.Plan(request); err != nil {
			err = fmt.Errorf("%w: %w", sdk.CodeBadArguments, err)
		}
	})
	return c, err
}
