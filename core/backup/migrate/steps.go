package migrate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/core/base/poll"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
)

// stepTimeout limits the wait until this server has applied an operator's step.
const stepTimeout = 10 * time.Second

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
	case s.Migration.Phase > fsm.PhaseFinishing:
		return errors.New("this cluster has finished a migration: begin another one with a new cluster")
	case s.Migration.Phase == fsm.PhaseNone && !s.Empty():
		return fmt.Errorf("this cluster has %d nodes of its own: a migration replaces all data, so it needs a new, empty cluster",
			s.Tree.Len()-tree.New().Len())
	}
	return nil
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
