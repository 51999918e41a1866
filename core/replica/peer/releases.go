package peer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// A member speaks to members of its own release and of the one before, and refuses older ones. It learns the release
// whenever it connects: this release accepts a greeting with protocolText. The greetings of 0.3.0 and 0.4.0 are the same, so
// the port then asks for the feature level. All members connect to each other every few seconds.
const (
	protocolText  = "5" // the feature level of the release that has last changed the protocol
	previousLevel = 4
)

// ErrOldRelease is in the error when the other node is too old for a cluster with this one.
var ErrOldRelease = errors.New("it runs a release before 0.4.0, which cannot be in a cluster with this one: upgrade all members to 0.4.0 first")

// oldReleaseText is the refusal that such a member gets.
const oldReleaseText = "this node runs a release after 0.4.0, which cannot be in a cluster with yours: upgrade all members to 0.4.0 first"

// release says which protocol another node speaks.
type release int

const (
	thisRelease release = iota // or a later one
	previousRelease
	oldRelease
)

const (
	askLevelTimeout = time.Second      // shorter than greetTimeout, for which the first connection may stay silent
	askOldAfter     = time.Second      // until the port asks a refused member again, which may have been upgraded
	findingLasts    = 10 * time.Second // until it asks any member again, and admits a refused one that it no longer reaches
)

// releases remembers the members that do not run this release.
type releases struct {
	mu    sync.Mutex // guards found
	found map[string]finding
}

// finding is the release that a member had at a time.
type finding struct {
	release release
	at      time.Time
}

func (r *releases) note(member string, found release) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if found == thisRelease {
		delete(r.found, member)
		return
	}
	if r.found == nil {
		r.found = make(map[string]finding)
	}
	r.found[member] = finding{found, time.Now()}
}

// of returns the last finding about a member. Its age is immense if there is none.
func (r *releases) of(member string) (found release, age time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := r.found[member]
	return f.release, time.Since(f.at)
}

func (r *releases) isPrevious(member string) bool {
	found, _ := r.of(member)
	return found == previousRelease
}

func (r *releases) isOld(member string) bool {
	found, age := r.of(member)
	return found == oldRelease && age < findingLasts
}

// noteRelease takes what the reply to a greeting has shown of a member, and returns an error if the member is too old. It
// then closes the member's other connections.
func (p *Port) noteRelease(ctx context.Context, m cluster.Member, greeted release) error {
	found, age := p.releases.of(m.ID)
	switch {
	case greeted != previousRelease:
		found = greeted
		p.releases.note(m.ID, found)
	case age >= findingLasts, found == oldRelease && age >= askOldAfter:
		found = previousRelease // also without an answer: to refuse a member by mistake does more harm
		if asked, err := p.askRelease(ctx, m.Addr, askLevelTimeout); err == nil && asked == oldRelease {
			found = oldRelease
		}
		p.releases.note(m.ID, found)
	}
	if found != oldRelease {
		return nil
	}
	p.closeConnectionsWith(m.ID)
	p.logger.WarnSometimes("old release "+m.ID, "a member was refused", "member", m.ID, "error", ErrOldRelease)
	return fmt.Errorf("%s: %w", m.ID, ErrOldRelease)
}

// CheckRelease returns an error that wraps ErrOldRelease if a node is too old, and another one if it does not answer. It is
// for a caller that may not know the node's id.
func (p *Port) CheckRelease(ctx context.Context, m cluster.Member) error {
	found, err := p.askRelease(ctx, m.Addr, QuickReply)
	if err == nil && found == oldRelease {
		return fmt.Errorf("%s: %w", cmp.Or(m.ID, m.Addr), ErrOldRelease)
	}
	return err
}

// releaseRequest asks any node for its release. The port of this release answers it with namingMark. Earlier ones answer
// with their feature level, except for 0.1.0, which does not know the request.
var releaseRequest = Request{Kind: RequestLevel, After: namingMark}

func (p *Port) askRelease(ctx context.Context, addr string, within time.Duration) (release, error) {
	reply, err := p.Ask(ctx, addr, releaseRequest, within)
	switch {
	case err != nil, reply.Value == namingMark:
		return thisRelease, err
	case reply.Kind != Done, reply.Value > 0 && reply.Value < previousLevel:
		return oldRelease, nil
	}
	return previousRelease, nil
}
