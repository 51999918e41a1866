package core

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/internal/question"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/sdk"
)

// successorSyncTime is how long a member may take to apply the committed entries, if it is to become the leader.
const successorSyncTime = time.Second

// moveTime limits how long moveLeader waits for the next leader.
const moveTime = 10 * time.Second

// moveLeader hands the leadership to a member, and waits until this server serves under it.
func (n *Node) moveLeader(ctx context.Context, to string) error {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.scale().Of(moveTime))
	defer cancel()
	term := n.leadership.OwnTerm()
	if term == 0 {
		return fmt.Errorf("%w: this member does not lead", sdk.ErrNotServing)
	}
	if to == n.cfg.ID {
		return nil
	}
	if !n.moving.CompareAndSwap(false, true) {
		return errors.New("another leadership transfer is in progress")
	}
	defer n.moving.Store(false)
	if err := n.checkSuccessor(ctx, to); err != nil {
		return err
	}
	transfer := func(ctx context.Context) error { return n.log.HandOverTo(ctx, to) }
	if err := n.handover.Run(ctx, term, transfer); errors.Is(err, replica.ErrNoVoter) {
		return fmt.Errorf("%w: %w", sdk.CodeBadArguments, err)
	} else if err != nil {
		return fmt.Errorf("transfer the leadership to %s: %w", to, err)
	}
	return n.awaitSuccessor(ctx, term, to)
}

// awaitSuccessor waits for the leader that follows a term, and returns an error unless that leader is the member to.
func (n *Node) awaitSuccessor(ctx context.Context, term uint64, to string) error {
	for changed := n.leadership.leaderChanged.wait(); n.leadership.LeaderTerm() <= term; changed = n.leadership.leaderChanged.wait() {
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("%s has not taken the leadership: %w", to, ctx.Err())
		}
	}
	if leader := n.log.Status().Leader; leader != to {
		return fmt.Errorf("%s has lost the election to %q", to, leader)
	}
	return nil
}

// requestLeader is moveLeader on any member. A follower forwards the request to the leader.
func (n *Node) requestLeader(ctx context.Context, to string) error {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.scale().Of(moveTime))
	defer cancel()
	if err := n.log.Sync(ctx); err != nil { // the leader that this member knows may have been replaced
		return fmt.Errorf("no leader answers: %w", err)
	}
	term, leader := n.leadership.LeaderTerm(), n.log.Status().Leader
	switch leader {
	case "":
		return errors.New("this member has no leader")
	case to:
		return nil
	case n.cfg.ID:
		return n.moveLeader(ctx, to)
	}
	_, err := n.log.Call(ctx, leader, question.MoveLeader, []byte(to))
	if errors.Is(err, question.ErrUnknown) {
		return fmt.Errorf("the leader %s runs an older release: restart it to transfer the leadership", leader)
	}
	if err != nil {
		return err
	}
	return n.awaitSuccessor(ctx, term, to)
}

// answerMoveLeader carries out a request that another member has authorized. That member also audits it.
func (n *Node) answerMoveLeader(ctx context.Context, to []byte) ([]byte, error) {
	return nil, n.moveLeader(ctx, string(to))
}

// checkSuccessor returns why a member cannot lead now. It runs before the handover, so that a refusal delays no write.
func (n *Node) checkSuccessor(ctx context.Context, id string) error {
	members := n.log.Status().Members
	i := slices.IndexFunc(members, func(m cluster.Member) bool { return m.ID == id })
	if i < 0 {
		return fmt.Errorf("%w: %q is not a member", sdk.CodeBadArguments, id)
	}
	if members[i].Observer {
		return fmt.Errorf("%w: %s is an observer, and only a voter can lead", sdk.CodeBadArguments, id)
	}
	ctx, cancel := context.WithTimeout(ctx, n.cfg.scale().Of(2*successorSyncTime))
	defer cancel()
	lag, err := n.log.Call(ctx, id, question.Lag, nil)
	if err != nil && !errors.Is(err, question.ErrUnknown) { // HandOverTo checks a member of an older release
		return fmt.Errorf("%s does not answer: %w", id, err)
	}
	if len(lag) > 0 {
		return fmt.Errorf("%s lags behind the leader: %s", id, lag)
	}
	return nil
}

// answerLag returns nothing once this member has applied all committed entries, or else the reason.
func (n *Node) answerLag(ctx context.Context, _ []byte) ([]byte, error) {
	limit := n.cfg.scale().Of(successorSyncTime)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := n.log.Sync(ctx)
	switch {
	case err == nil:
		return nil, nil
	case ctx.Err() != nil:
		return fmt.Appendf(nil, "it has not caught up within %v", limit), nil
	}
	return []byte(err.Error()), nil
}
