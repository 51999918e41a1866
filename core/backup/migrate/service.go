// Package migrate moves a live ZooKeeper ensemble to the cluster. The cluster's leader joins the ensemble as an observer,
// and proposes the ensemble's data and transactions as records of the log, until the operator finishes the migration.
//
// Package control passes it the operators' steps, after it has checked their permission. Package fsm applies the records,
// and holds the phase. An [Ensemble] speaks ZooKeeper's quorum protocol; cmd/internal/data/migration has the implementation.
package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"

	"github.com/grove-coordination/grove/core/admin/control"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
)

// Log is the part of replica.Log with which a follower asks the leader about its connection.
type Log interface {
	question.Transport
	Status() replica.Status
}

// Proposer puts records into the log. Its methods wait for room in the log, and not for the commit.
type Proposer interface {
	Propose(ctx context.Context, record txn.Txn) error
	// ProposeInTerm proposes an encoded record that counts only in the given term of this leader.
	ProposeInTerm(ctx context.Context, term uint64, record []byte) error
	// ForgetPending stops counting the proposed records against the memory limit, because they may be lost.
	ForgetPending()
}

// Config connects a Service to its server.
type Config struct {
	ID       string   // of the server
	Ensemble Ensemble // nil refuses every migration
	MaxData  int      // the most data that a client can write, for the report; 0: no limit

	Log      Log
	Proposer Proposer
	Store    *store.Store
	OwnTerm  func() uint64 // returns the term in which the server leads, or 0
	Shortage func() error  // returns why the cluster has no room for the ensemble's writes, or nil
	Logger   *slog.Logger
}

// ErrNoSpace is the result of Config.Shortage when a disk is nearly full.
var ErrNoSpace = errors.New("a member has little disk space: the cluster follows the ensemble again when there is more")

// Service carries out the steps of a migration on one server. Many goroutines may use it at once.
type Service struct {
	cfg      Config
	running  context.Context // ends when the server stops
	follower follower
}

// New returns a service for a server that runs until ctx ends. The caller runs Run, and calls Wake.
func New(ctx context.Context, cfg Config) *Service {
	s := &Service{cfg: cfg, running: ctx}
	s.follower.Config, s.follower.wake = &s.cfg, make(chan struct{}, 1)
	return s
}

// Run follows the ensemble whenever this server leads during a migration, until ctx ends.
func (s *Service) Run(ctx context.Context) { s.follower.run(ctx) }

// Wake tells Run that the leader or the state of the migration has changed. It does not wait.
func (s *Service) Wake() {
	select {
	case s.follower.wake <- struct{}{}:
	default:
	}
}

// Handle carries out a step, and returns the status afterwards. The reply reports a failure.
func (s *Service) Handle(ctx context.Context, r control.MigrationRequest) control.MigrationReply {
	var err error
	switch r.Do {
	case control.MigrationStatus:
	case control.MigrationStart:
		err = s.start(ctx, r.From)
	case control.MigrationFinish:
		err = s.finish(ctx, r.Force, splitHosts(r.Stopped))
	case control.MigrationClose:
		err = s.close(ctx)
	default:
		err = fmt.Errorf("a migration has no step %q", r.Do)
	}
	reply := s.status(ctx)
	if err != nil {
		reply.Error, reply.Lacks = err.Error(), errors.Is(err, errMayLackWrites)
	}
	return reply
}

// status reports how far the migration is.
func (s *Service) status(ctx context.Context) (reply control.MigrationReply) {
	var m fsm.Migration
	s.cfg.Store.View(func(state *fsm.State) {
		m = state.Migration
		reply = control.MigrationReply{
			Phase: m.Phase.String(), From: m.From, Starts: m.Starts(),
			Zxid: state.Zxid, Nodes: state.Tree.Len(), Sessions: state.Sessions.Len(),
		}
	})
	if m.Follows() {
		reply.Link = s.leadersLink(ctx)
	}
	if m.Follows() && m.Phase != fsm.PhaseCopying {
		reply.Left = s.findUnusable(ctx)
	}
	return reply
}

// findUnusable calls FindUnusable with an image of the running server's tree.
func (s *Service) findUnusable(ctx context.Context) []control.Left {
	var image *tree.Image
	s.cfg.Store.Update(func(m *fsm.Machine) { image = m.Tree.Capture() })
	defer s.cfg.Store.Update(func(*fsm.Machine) { image.Release() })
	_, lock := s.cfg.Store.Shared()
	return FindUnusable(ctx, image.Walk("/", lock.RLocker()), s.cfg.MaxData)
}

// AnswerLink answers question.EnsembleLink: a control.LinkStatus in JSON on the leader, and nothing on other members.
func (s *Service) AnswerLink(context.Context, []byte) ([]byte, error) {
	if s.cfg.OwnTerm() == 0 {
		return nil, nil
	}
	return json.Marshal(s.follower.link.status(s.cfg.Store.Zxid()))
}

// leadersLink returns how the leader is connected to the ensemble, or nil if no leader answers.
func (s *Service) leadersLink(ctx context.Context) *control.LinkStatus {
	text, _ := s.AnswerLink(ctx, nil) // an error leaves the text empty, here and below
	if leader := s.cfg.Log.Status().Leader; len(text) == 0 && leader != "" {
		text, _ = question.Ask(ctx, s.cfg.Log, leader, question.EnsembleLink, nil)
	}
	status := new(control.LinkStatus)
	if json.Unmarshal(text, status) != nil {
		return nil
	}
	return status
}
