package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/core/admin/control"
	"github.com/grove-coordination/grove/core/base/poll"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/txn"
)

// stoppedTimeout limits the wait until the leader has noticed that the ensemble stopped, and has told the cluster.
const stoppedTimeout = 3 * time.Second

var errMayLackWrites = errors.New("the ensemble has stopped, and this cluster may lack its last writes: start the ensemble again until " +
	"'grove migrate status' names its leader, and then stop that server last")

// finish makes the cluster serve clients. Without force it first checks that no write of the ensemble can be lost. The
// operator confirms that the servers on some hosts have stopped.
func (s *Service) finish(ctx context.Context, force bool, confirmed []string) error {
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
		var err error
		if step, err = s.safeStep(ctx, m, confirmed); err != nil {
			return err
		}
	}
	return s.proposeStep(ctx, txn.Foreign{Step: step}, func(m fsm.Migration) bool { return !m.Follows() })
}

// safeStep returns the step that finishes the migration, if the ensemble has stopped and the cluster has all its writes.
func (s *Service) safeStep(ctx context.Context, before fsm.Migration, confirmed []string) (txn.Step, error) {
	if link := s.leadersLink(ctx); link != nil && link.Lacks != "" {
		return 0, fmt.Errorf("this cluster lacks writes of the ensemble, which has to run until the cluster has them: %s", link.Lacks)
	}
	if err := s.checkStopped(ctx, before, confirmed); err != nil {
		return 0, err
	}
	m, link := s.awaitLastRecord(ctx)
	if m.Next != before.Next { // the ensemble has run meanwhile, and may have other servers now
		if err := s.checkStopped(ctx, m, confirmed); err != nil {
			return 0, err
		}
	}
	switch {
	case m.Phase > fsm.PhaseFollowing:
		return txn.StepFinish, nil
	case link == nil || link.Silent == "" || link.SilentPlace != m.Next:
		return 0, errMayLackWrites
	case slices.ContainsFunc(splitHosts(link.Silent), func(host string) bool { return !slices.Contains(confirmed, host) }):
		hosts := slices.Compact(slices.Sorted(slices.Values(append(splitHosts(link.Silent), confirmed...))))
		return 0, fmt.Errorf("%s did not answer when the ensemble's leader stopped, and may have accepted more writes: "+
			"if you had stopped them before, add --stopped %s", link.Silent, strings.Join(hosts, ","))
	}
	return txn.StepForce, nil // the operator's confirmation replaces StepStopped
}

// splitHosts splits a list with commas.
func splitHosts(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
}

// checkStopped returns an error if the ensemble accepts writes, or could do so again without an operator.
func (s *Service) checkStopped(ctx context.Context, m fsm.Migration, confirmed []string) error {
	if checker, ok := s.cfg.Ensemble.(StopChecker); ok {
		return checker.CheckStopped(ctx, m.From, m.Voters, confirmed)
	}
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

// awaitLastRecord waits until the leader has lost its connection and this server has applied the records from it.
func (s *Service) awaitLastRecord(ctx context.Context) (m fsm.Migration, link *control.LinkStatus) {
	poll.Until(ctx, stoppedTimeout, func() bool {
		link = s.leadersLink(ctx)
		m = s.cfg.Store.Migration()
		return m.Phase > fsm.PhaseFollowing || link != nil && link.Leader == "" && link.Problem != "" && m.Next >= link.Place
	})
	return m, link
}
