package migrate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/poll"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/txn"
)

const (
	stepTimeout    = 10 * time.Second // until this server has applied an operator's step
	stoppedTimeout = 3 * time.Second  // until the leader has noticed that the ensemble stopped, and has told the cluster
)

var errMayLackWrites = errors.New("the ensemble has stopped, and this cluster may lack its last writes: start the ensemble again until " +
	"'grove migrate status' names its leader, and then stop that server last")

// proposeStep proposes an operator's step, and waits until this server has applied it, which done recognizes.
func (s *Service) proposeStep(ctx context.Context, step txn.Foreign, done func(fsm.Migration) bool) error {
	if err := s.cfg.Proposer.Propose(ctx, txn.Txn{Kind: txn.Migrate, Foreign: &step}); err != nil {
		return err
	}
	// Applying a step may end the operator's session, and ctx with it. The audit log still needs the outcome.
	if !poll.Until(s.running, stepTimeout, func() bool { return done(s.cfg.Store.Migration()) }) {
		return errors.New("the cluster has not done it in time: check 'grove migrate status'")
	}
	return nil
}

// start begins to copy the ensemble at the given addresses.
func (s *Service) start(ctx context.Context, from string) error {
	switch {
	case s.cfg.Ensemble == nil:
		return errors.New("this server cannot connect to a ZooKeeper ensemble")
	case len(from) > fsm.MaxAddresses:
		return fmt.Errorf("the addresses have %d bytes, and the limit is %d", len(from), fsm.MaxAddresses)
	}
	if err := store.Get(s.cfg.Store, checkStart); err != nil {
		return err
	}
	switch leader, err := s.cfg.Ensemble.Leader(ctx, from); {
	case err != nil:
		return err
	case leader == "":
		return fmt.Errorf("none of %s leads an ensemble: give the quorum ports, which are the first ports in the lines server.N of zoo.cfg", from)
	}
	before := s.cfg.Store.Migration().Starts()
	return s.proposeStep(ctx, txn.Foreign{Step: txn.StepStart, From: from}, func(m fsm.Migration) bool { return m.Starts() > before })
}

// checkStart returns why a cluster cannot start a migration, or nil.
func checkStart(s *fsm.State) error {
	switch {
	case !s.Level.Has(feature.Migration):
		return errors.New("some members may run an older release: 'grove member upgrade' comes first")
	case s.Migration.Phase > fsm.PhaseFinishing:
		return errors.New("this cluster has finished a migration: begin another one with a new cluster")
	case s.Migration.Phase == fsm.PhaseNone && !s.Empty():
		return fmt.Errorf("this cluster has %d nodes of its own: a migration replaces all data, so it needs a new, empty cluster",
			s.Tree.Len()-tree.New().Len())
	}
	return nil
}

// finish makes the cluster serve clients. Without force it first checks that no write of the ensemble can be lost.
func (s *Service) finish(ctx context.Context, force bool) error {
	m := s.cfg.Store.Migration()
	switch {
	case m.Phase > fsm.PhaseFinishing:
		return nil
	case m.Phase == fsm.PhaseNone:
		return errors.New("there is no migration: 'grove migrate start' begins one")
	case m.Phase == fsm.PhaseCopying:
		return errors.New("this cluster has no complete copy of the ensemble yet")
	}
	step := txn.StepForce
	if !force {
		if link := s.leadersLink(ctx); link != nil && link.Lacks != "" {
			return fmt.Errorf("this cluster lacks writes of the ensemble, which has to run until the cluster has them: %s", link.Lacks)
		}
		if err := s.checkStopped(ctx, m); err != nil {
			return err
		}
		if !s.hasLastWrites(ctx) {
			return errMayLackWrites
		}
		step = txn.StepFinish
	}
	return s.proposeStep(ctx, txn.Foreign{Step: step}, func(m fsm.Migration) bool { return !m.Follows() })
}

// checkStopped returns an error if the ensemble accepts writes, or could do so again without an operator.
func (s *Service) checkStopped(ctx context.Context, m fsm.Migration) error {
	switch leader, err := s.cfg.Ensemble.Leader(ctx, m.From); {
	case err != nil:
		return fmt.Errorf("the ensemble may still accept writes: %w", err)
	case leader != "":
		return fmt.Errorf("%s leads the ensemble, which still accepts writes: stop all its servers, this one last", leader)
	case m.Voters == "":
		return nil
	}
	running, all, err := s.cfg.Ensemble.Running(ctx, m.Voters)
	if 2*running <= all {
		return nil
	}
	if err != nil {
		return fmt.Errorf("the ensemble may still accept writes: %w", err)
	}
	return fmt.Errorf("%d of %d voting servers of the ensemble run, and can elect a leader that accepts writes: stop them first", running, all)
}

// hasLastWrites reports whether the cluster has everything that the stopped ensemble committed. It waits until the leader
// has lost its connection and this server has applied the records from it.
func (s *Service) hasLastWrites(ctx context.Context) (has bool) {
	poll.Until(ctx, stoppedTimeout, func() bool {
		link := s.leadersLink(ctx)
		m := s.cfg.Store.Migration()
		has = m.Phase > fsm.PhaseFollowing
		return has || link != nil && link.Leader == "" && link.Problem != "" && m.Next >= link.Place
	})
	return has
}

// close gives up the way back to the ensemble, so that sessions get random passwords.
func (s *Service) close(ctx context.Context) error {
	switch phase := s.cfg.Store.Migration().Phase; {
	case phase == fsm.PhaseClosed:
		return nil
	case phase != fsm.PhaseServing:
		return errors.New("there is no finished migration to close")
	}
	return s.proposeStep(ctx, txn.Foreign{Step: txn.StepClose}, func(m fsm.Migration) bool { return m.Phase == fsm.PhaseClosed })
}
