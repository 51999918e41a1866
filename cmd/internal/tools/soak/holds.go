package soak

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// hold is one time that a client held a lock.
type hold struct {
	lock       string
	era        int64
	token      int64     // the zxid with which the client took the lock
	asked, got time.Time // before it sent that request, and after it had the reply
	released   time.Time // before it began to release the lock; zero if it has not
	beliefs    []belief  // one for each connection

	// A contender of the shared lock gets its token when it queues, before the earlier holders write.
	queued bool
	writes []int64 // the zxids of its acknowledged writes

	last        sdk.Stat // of the guarded node, after the holder's last acknowledged write
	interrupted bool     // the node changed between two writes of the holder
}

// belief is a time during which a client certainly believed that it held a lock. It is empty if to is not after from.
type belief struct {
	from, to time.Time
	promised time.Time // up to which the replies have promised that the session lives, also without the connection
	node     string    // that served the client
}

// wrote notes an acknowledged write of the guarded node.
func (h *hold) wrote(stat sdk.Stat) {
	if h.last.Mzxid != 0 && stat.Version != h.last.Version+1 {
		h.interrupted = true
	}
	h.last = stat
}

// LockSummary is the result of the checks of locks.
type LockSummary struct {
	Holds  int // times that a client took a lock
	Shared int // of them the shared lock
	HTTP   int // of those over HTTP
	Etcd   int `json:",omitempty"` // of all holds, those of etcd's Lock service

	Overlaps []string // describes each hold whose client still believed in it when a later one had the lock

	Unfenced []string // describes each hold whose token or writes were out of order
}

// checkHolds compares all holds of each lock.
func checkHolds(holds []*hold) LockSummary {
	s := LockSummary{Holds: len(holds)}
	type key struct {
		lock string
		era  int64
	}
	byLock := make(map[key][]*hold)
	for _, h := range holds {
		if h.queued {
			s.Shared++
		}
		if h.queued && h.beliefs[0].node == overHTTP {
			s.HTTP++
		}
		if h.lock == etcdLockName {
			s.Etcd++
		}
		byLock[key{h.lock, h.era}] = append(byLock[key{h.lock, h.era}], h)
	}
	for _, list := range byLock {
		slices.SortFunc(list, func(a, b *hold) int { return cmp.Or(cmp.Compare(a.token, b.token), a.got.Compare(b.got)) })
		for i, h := range list {
			if why := h.unfenced(list[i+1:]); why != "" {
				s.Unfenced = append(s.Unfenced, fmt.Sprintf("%s %s with token %#x: %s", h.got.Format(clock), h.lock, h.token, why))
			}
			s.noteOverlap(h, list[i+1:])
		}
	}
	for _, texts := range [][]string{s.Overlaps, s.Unfenced} {
		slices.Sort(texts)
	}
	return s
}

// noteOverlap counts a hold once if it overlaps with a later one.
func (s *LockSummary) noteOverlap(h *hold, later []*hold) {
	for _, b := range h.beliefs {
		if text := h.overlap(b, later); text != "" {
			s.Overlaps = append(s.Overlaps, text)
			return
		}
	}
}

// clock is the format of times in findings.
const clock = "15:04:05.000"

// unfenced says why the token of a hold does not separate it from the holds with higher tokens; "" if it does.
func (h *hold) unfenced(later []*hold) string {
	if h.interrupted {
		return "the guarded node changed between two writes of the holder"
	}
	for _, next := range later {
		switch {
		case next.token == h.token:
			return "another holder got the same token"
		case next.got.Before(h.asked):
			return fmt.Sprintf("an earlier holder got the higher token %#x", next.token)
		case len(h.writes) > 0 && len(next.writes) > 0 && slices.Max(h.writes) > slices.Min(next.writes):
			return fmt.Sprintf("the holder wrote with zxid %#x, after the one with the token %#x had written", slices.Max(h.writes), next.token)
		case h.last.Mzxid > next.token:
			return fmt.Sprintf("the holder wrote with zxid %#x, after the next one got the token %#x", h.last.Mzxid, next.token)
		}
	}
	return ""
}

// overlap describes how long a belief of the hold lasted after one of the later holders had the lock; "" if it ended before.
// A client that relies on Client.AliveUntil, such as "grove lock", also believes after its connection has ended.
func (h *hold) overlap(b belief, later []*hold) string {
	if !h.released.IsZero() && h.released.Before(b.promised) {
		b.promised = h.released
	}
	for _, next := range later {
		how, until := "believed in", b.to
		if !b.to.After(b.from) || !b.to.After(next.got) {
			how, until = "was promised", b.promised
		}
		if until.After(next.got) {
			return fmt.Sprintf("%s %s: a client of %s %s its lock for %v after another client had taken it",
				next.got.Format(clock), h.lock, b.node, how, until.Sub(next.got).Round(time.Millisecond))
		}
	}
	return ""
}
