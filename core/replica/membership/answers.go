package membership

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// answers holds what all other members of the configuration have told a node without data, sorted by member. It is never
// empty.
type answers []standing

func (a answers) haveData() bool {
	return slices.ContainsFunc(a, func(s standing) bool { return s.stage == withData })
}

// answered returns the number of members that have answered.
func (a answers) answered() int {
	return len(slices.DeleteFunc(slices.Clone(a), func(s standing) bool { return s.err != nil }))
}

// errors returns the errors of the members that have not answered, on one line, or nil.
func (a answers) errors() (all error) {
	for _, s := range a {
		switch {
		case all == nil:
			all = s.err
		case s.err != nil:
			all = fmt.Errorf("%w; %w", all, s.err)
		}
	}
	return all
}

// count returns the number of members that have or propose an id.
func (a answers) count(id cluster.ID) int {
	return len(slices.DeleteFunc(slices.Clone(a), func(s standing) bool { return s.id != id }))
}

// decided returns the answers of the members that keep their ids.
func (a answers) decided() answers {
	return slices.DeleteFunc(slices.Clone(a), func(s standing) bool { return s.stage < decided })
}

// emptyMajority returns the members without data, self among them, if the others cannot elect a leader without them. It
// returns nil if the members have changed since the list was written, because the list then does not tell.
func (a answers) emptyMajority(self string) []string {
	empty := []string{self}
	for _, s := range a {
		if s.stage == undecided {
			empty = append(empty, s.member)
		}
	}
	if len(empty) <= len(a)/2 || slices.ContainsFunc(a, func(s standing) bool { return s.stage == withData && !s.sameVoters }) {
		return nil
	}
	slices.Sort(empty)
	return empty
}

// lowestLevel returns the feature level that all members support. All must have answered.
func (a answers) lowestLevel(own uint64) uint64 {
	for _, s := range a {
		own = min(own, s.level)
	}
	return own
}

// proposal returns the id that the node self is to propose for a new cluster, or 0. It follows a member that has decided,
// and otherwise the member whose name comes first. That one draws the id.
func (a answers) proposal(self string, list, proposed cluster.ID) cluster.ID {
	switch decided := a.decided(); {
	case len(decided) > 0:
		return decided[0].id
	case a[0].member < self:
		return a[0].id
	case proposed == list: // the member that had stored this id is gone
		return cluster.RandomID(list)
	}
	return cmp.Or(proposed, cluster.RandomID(list))
}

// clusterToRejoin returns the id of the cluster that the members with data belong to.
//
// An outdated name can lead to another installation with the same member list, so one member's word is not enough. A
// majority of the others must have the id; the leader needs as many to take a node back. Only when the members have
// changed since the list was written is it enough that none contradicts.
func (a answers) clusterToRejoin() (cluster.ID, error) {
	decided := a.decided()
	for _, s := range decided {
		if decided.count(s.id) > len(a)/2 {
			return s.id, nil
		}
	}
	switch id := decided[0].id; {
	case decided.count(id) < len(decided):
		return 0, fmt.Errorf("they belong to different clusters, so an address leads to another installation: %v", decided)
	case !slices.ContainsFunc(decided, func(s standing) bool { return s.sameVoters }):
		return id, nil
	}
	err := fmt.Errorf("no majority of the other members is in the cluster: %d of %d", len(decided), len(a))
	if silent := a.errors(); silent != nil {
		err = fmt.Errorf("%w: %w", err, silent)
	}
	return 0, err
}
