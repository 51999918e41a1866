package membership

import (
	"context"
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// Levels asks every member for the feature level that it supports. A member that does not answer has 0.
func (n *Node) Levels(ctx context.Context) map[string]uint64 {
	levels := make(map[string]uint64)
	for _, s := range n.askLevels(ctx, n.Members()) {
		levels[s.member] = s.level // the caller names the member that does not answer
	}
	return levels
}

func (n *Node) askLevels(ctx context.Context, members []cluster.Member) answers {
	return askAll(members, func(m cluster.Member) (s standing, err error) {
		s.level = n.Config.Level
		if m.ID != n.Self.ID {
			s.level, err = n.ask.askLevel(ctx, m)
		}
		return s, err
	})
}

// CheckFloor returns nil if a majority of the voters supports feature.Floor, and no member that answers is too old. For
// a member that is too old the error wraps peer.ErrOldRelease. A member that is down does not count, because the cluster
// must serve before the operator can remove that member.
func (n *Node) CheckFloor(ctx context.Context) error {
	members, voters, ready := n.Members(), 0, 0
	all := n.askLevels(ctx, members)
	for i, s := range all {
		switch {
		case errors.Is(s.err, peer.ErrOldRelease):
			return s.err
		case peer.IsOldLevel(s.level):
			return fmt.Errorf("%s: %w", s.member, peer.ErrOldRelease)
		case members[i].Observer:
			continue
		case s.err == nil:
			ready++
		}
		voters++
	}
	if ready <= voters/2 {
		return errors.Join(fmt.Errorf("only %d of %d voters have reported their feature levels", ready, voters), all.errors())
	}
	return nil
}

// keyFounding is the key in the meta store for the founding level. Its value is the id of the cluster with the level in
// place of the last byte, so what a crash leaves behind does not count for another cluster.
var keyFounding = []byte("GroveFounding")

const levelBits = 0xFF

// FoundingLevel returns the lowest feature level of the members that founded the cluster. It returns 0 unless this node was
// one of them, and has stored keyFounding.
func (n *Node) FoundingLevel() uint64 {
	if n.joiner.hasFounded(n.Cluster()) {
		return n.joiner.founding.Load() & levelBits
	}
	return 0
}

// hasFounded reports whether found was called for a cluster.
func (j *joiner) hasFounded(id cluster.ID) bool {
	return id != 0 && j.founding.Load()&^levelBits == uint64(id)&^levelBits
}

// found stores the id and the founding level of a new cluster. It is called before the log gets its first entry.
func (j *joiner) found(id cluster.ID, level uint64) error {
	if err := j.Store.ForgetAdmission(); err != nil {
		return err
	}
	stored := uint64(id)&^levelBits | min(level, levelBits)
	if err := j.Store.SetUint64(keyFounding, stored); err != nil {
		return fmt.Errorf("log: write %s: %w", keyFounding, err)
	}
	j.founding.Store(stored)
	return j.setCluster(id)
}

func (j *joiner) readFoundingLevel() error {
	stored, err := j.Store.GetUint64(keyFounding)
	if err != nil {
		return fmt.Errorf("log: read %s: %w", keyFounding, err)
	}
	j.founding.Store(stored)
	return nil
}
