package monitor

import (
	"maps"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// dump writes the sessions with their timeouts, as a follower of ZooKeeper does. Only the leader knows when they expire.
func (r *report) dump() {
	r.line("SessionTracker dump:")
	r.line("Global Sessions(%d):", len(r.sessions))
	for _, s := range r.sessions {
		r.line("%#x\t%dms", uint64(s.ID), s.Timeout.Milliseconds())
	}
	owners := slices.DeleteFunc(slices.Clone(r.sessions), func(s sdk.SessionState) bool { return len(s.Ephemerals) == 0 })
	r.line("ephemeral nodes dump:")
	r.line("Sessions with Ephemerals (%d):", len(owners))
	for _, s := range owners {
		r.line("%#x:", uint64(s.ID))
		for _, path := range s.Ephemerals {
			r.line("\t%s", path)
		}
	}
	r.line("Connections dump:")
	r.line("Connections (%d):", len(r.conns))
	for _, c := range r.conns {
		r.line("\tip: /%s sessionId: %#x", c.Remote, uint64(c.State().SessionID))
	}
}

// wchs counts what wchc and wchp list.
func (r *report) wchs() {
	sessions, paths, watches := r.countWatches()
	r.line("%d connections watching %d paths", sessions, paths)
	r.line("Total watches:%d", watches)
}

func (r *report) countWatches() (sessions, paths, watches int) {
	seen := make(map[string]bool)
	for _, s := range r.sessions {
		if len(s.Watches) > 0 {
			sessions++
		}
		watches += len(s.Watches)
		for _, w := range s.Watches {
			seen[w.Path] = true
		}
	}
	return sessions, len(seen), watches
}

// wchc lists watched paths by session.
func (r *report) wchc() {
	for _, s := range r.sessions {
		if len(s.Watches) == 0 {
			continue
		}
		r.line("%#x", uint64(s.ID))
		for _, path := range watchedPaths(&s) {
			r.line("\t%s", path)
		}
	}
	r.line("")
}

// watchedPaths returns the paths on which a session has any watch, sorted and each once.
func watchedPaths(s *sdk.SessionState) []string {
	paths := make([]string, len(s.Watches))
	for i, w := range s.Watches {
		paths[i] = w.Path
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// wchp lists watching sessions by path.
func (r *report) wchp() {
	watchers := r.watchers()
	for _, path := range slices.Sorted(maps.Keys(watchers)) {
		r.line("%s", path)
		for _, id := range watchers[path] {
			r.line("\t%#x", uint64(id))
		}
	}
	r.line("")
}

// watchers returns the sessions that watch each path.
func (r *report) watchers() map[string][]int64 {
	watchers := make(map[string][]int64)
	for _, s := range r.sessions {
		for _, path := range watchedPaths(&s) {
			watchers[path] = append(watchers[path], s.ID)
		}
	}
	return watchers
}
