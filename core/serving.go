package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/sdk"
)

// A need says how recent the state of a member must be for a call. Each need includes the needs before it.
type need int

const (
	// needAccounts is for logins and status, which operators need on a retired member too. Any other member must have caught
	// up once since its start. Until then it has only a snapshot, which is older than the data that it has already served.
	needAccounts need = iota
	// needData is for reads that may be stale, such as etcd's serializable reads. A retired member refuses them.
	needData
	// needRecentData is for reads of a client that has not accepted stale data. The member must serve, and must not lag.
	needRecentData
)

var errBehind = errors.New("it has not caught up with the leader yet")

// mayAnswer decides whether the member answers a call from its state. Its error wraps sdk.ErrNotServing.
// A member that is starting lets the call wait for its first election.
func (n *Node) mayAnswer(ctx context.Context, wanted need) error {
	if n.isStarting() && !n.isRetired() {
		if err := n.awaitStart(ctx); err != nil {
			return err
		}
	}
	return n.refusal(wanted)
}

// refusal works like mayAnswer, and does not wait.
func (n *Node) refusal(wanted need) error {
	switch {
	case n.isRetired() && wanted == needAccounts:
		return nil
	case n.isRetired():
		return sdk.OutageRetired
	case n.isStarting():
		return cmp.Or(n.notServing(), errElecting)
	case wanted < needRecentData:
		return nil
	}
	if err := n.notServing(); err != nil {
		return err
	}
	if n.leadership.OwnTerm() == 0 && !n.log.IsRecent() { // as after a pause of the process, which no outage reports yet
		return fmt.Errorf("%w: %w", sdk.ErrNotServing, errBehind)
	}
	return nil
}

// awaitStart waits until the member has caught up, or has an outage. The only voter waits as long as it replays its log,
// because its callers have no other member. A refusal takes a moment, so a frontend that calls again at once does not spin.
func (n *Node) awaitStart(ctx context.Context) error {
	for waited := false; ; waited = true {
		changed := n.leadership.servingChanged.wait() // first, so that no change is missed
		outage, _ := n.leadership.outage.Current()
		givesUp := outage != sdk.NoOutage && (outage != sdk.OutageStarting || !n.startsAlone())
		if !n.isStarting() || waited && givesUp {
			return nil
		}
		select {
		case <-changed:
		case <-time.After(outageInterval):
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", cmp.Or(n.notServing(), errElecting), ctx.Err())
		}
	}
}

// startsAlone reports whether the member is the only voter, and nothing keeps it from leading.
func (n *Node) startsAlone() bool {
	log := n.log.Status()
	voters := slices.DeleteFunc(slices.Clone(log.Members), func(m cluster.Member) bool { return m.Observer })
	return len(voters) == 1 && voters[0].ID == n.cfg.ID && n.log.Trouble() == "" && cmp.Or(log.DiskError, log.Halted, log.NoLeader) == nil
}

// isStarting reports whether the member has not caught up with a leader since it was opened.
func (n *Node) isStarting() bool { return !n.leadership.hasServed.Load() }

// isRetired reports whether a rescue has replaced the cluster. The node then refuses every read, also while it stops.
func (n *Node) isRetired() bool { return n.log.Trouble() == replica.Retired }

// notServing works like leadership.NotServing, and also knows of a leader that the member does not follow yet.
func (n *Node) notServing() error {
	err := n.leadership.NotServing()
	if err != nil && !errors.Is(err, errStopping) && n.hearsOtherLeader() {
		return fmt.Errorf("%w: %w", sdk.ErrNotServing, errBehind)
	}
	return err
}

// hearsOtherLeader reports whether the heartbeats of another member arrive.
func (n *Node) hearsOtherLeader() bool {
	leader := n.log.Status().Leader
	return leader != "" && leader != n.cfg.ID
}
