package peer

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/state/feature"
)

// A member speaks only to members that support feature.Floor. So a leader has the votes of a majority that can read the
// record which raises the level, and it sends that record to no other member.
//
// The port learns the level whenever it connects: a member accepts a greeting with a level that it supports. If that level
// is below the floor, the port asks, because an old release can name a lower level than it has. All members connect to
// each other every few seconds.
var greetingText = strconv.Itoa(feature.Newest)

// ErrOldRelease is in the error when the other node is too old for a cluster with this one.
var ErrOldRelease = fmt.Errorf("its release is too old for a cluster with this release: upgrade all members to %s first", feature.FloorRelease)

// oldReleaseText is the refusal that a member gets if it is too old.
const oldReleaseText = "this node's release is too new for a cluster with yours: upgrade all members to " + feature.FloorRelease + " first"

// IsOldLevel reports whether a member that supports a feature level is too old. The level 0 means unknown.
func IsOldLevel(level uint64) bool { return level > 0 && level < feature.Floor }

// release is what the reply to a greeting shows of another node.
type release int

const (
	recentRelease release = iota
	unclearRelease
	oldRelease
)

// releaseOf returns what a reply shows with which a node has accepted a greeting.
func releaseOf(reply Reply) release {
	switch level, _ := strconv.Atoi(reply.Text); {
	case reply.Value != namingMark:
		return oldRelease
	case level < feature.Floor:
		return unclearRelease
	}
	return recentRelease
}

const (
	askLevelTimeout = time.Second      // shorter than greetTimeout, for which the first connection may stay silent
	askOldAfter     = time.Second      // until the port asks a refused member again, which may have been upgraded
	findingLasts    = 10 * time.Second // until it asks any member again, and admits a refused one that it no longer reaches
)

// releases remembers which members were too old.
type releases struct {
	mu    sync.Mutex // guards found
	found map[string]finding
}

// finding says whether a member was too old at a time.
type finding struct {
	old bool
	at  time.Time
}

func (r *releases) note(member string, old bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.found == nil {
		r.found = make(map[string]finding)
	}
	r.found[member] = finding{old, time.Now()}
}

// of returns the last finding about a member. Its age is immense if there is none.
func (r *releases) of(member string) (old bool, age time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := r.found[member]
	return f.old, time.Since(f.at)
}

func (r *releases) isOld(member string) bool {
	old, age := r.of(member)
	return old && age < findingLasts
}

// noteRelease takes what the reply to a greeting has shown of a member, and returns an error if the member is too old. It
// then closes the member's other connections.
func (p *Port) noteRelease(ctx context.Context, m cluster.Member, greeted release) error {
	old, age := p.releases.of(m.ID)
	switch {
	case greeted != unclearRelease:
		old = greeted == oldRelease
		p.releases.note(m.ID, old)
	case age >= findingLasts, old && age >= askOldAfter:
		if asked, err := p.askIsOld(ctx, m.Addr, askLevelTimeout); err == nil {
			old = asked
		} // a slow member keeps its last finding, or is admitted: to refuse it by mistake does more harm
		p.releases.note(m.ID, old)
	}
	if !old {
		return nil
	}
	p.closeConnectionsWith(m.ID)
	p.logger.WarnSometimes("old release "+m.ID, "a member was refused", "member", m.ID, "error", ErrOldRelease)
	return fmt.Errorf("%s: %w", m.ID, ErrOldRelease)
}

// CheckRelease returns an error that wraps ErrOldRelease if a node is too old, and another one if it does not answer. It is
// for a caller that may not know the node's id.
func (p *Port) CheckRelease(ctx context.Context, m cluster.Member) error {
	old, err := p.askIsOld(ctx, m.Addr, QuickReply)
	if err == nil && old {
		return fmt.Errorf("%s: %w", cmp.Or(m.ID, m.Addr), ErrOldRelease)
	}
	return err
}

// asksAnyLevel reports whether a request asks whichever node answers for its feature level. The port answers that request
// itself, even before Start, because two nodes that start may ask each other.
func asksAnyLevel(r Request) bool {
	return r.Kind == RequestLevel && r.Cluster == 0 && r.Member.ID == ""
}

// askIsOld asks a node for its feature level. A node of level 1 does not know the request.
func (p *Port) askIsOld(ctx context.Context, addr string, within time.Duration) (bool, error) {
	reply, err := p.Ask(ctx, addr, Request{Kind: RequestLevel}, within)
	return reply.Kind != Done || IsOldLevel(reply.Value), err
}
