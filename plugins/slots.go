package plugins

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// maxSlots limits the sessions and feeds that a plugin's process has for its clients. It lies below the number at which
// the server restarts the process, which would end those of all users.
const maxSlots = 24 << 10

// slots divides the sessions and feeds of a plugin among the users. Each gets two thirds of what the others leave, and the
// clients without a user count as one. A nil value has no limit.
type slots struct {
	mu   sync.Mutex // guards the fields below, and those of each slot
	free int64
	held map[string]int64 // by user
}

// slot counts one session or feed. A nil value counts nothing.
type slot struct {
	of       *slots
	user     string
	released bool
}

func newSlots(size int64) *slots { return &slots{free: size, held: map[string]int64{}} }

// take returns a slot for the user of a client, or an error that wraps sdk.CodeQuotaExceeded.
func (s *slots) take(ctx context.Context, host sdk.Host, who []sdk.Identity) (*slot, error) {
	if s == nil {
		return nil, nil
	}
	user := access.FindUser(ctx, host, who)
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.add(user)
	if err != nil {
		return nil, err
	}
	return &slot{of: s, user: user}, nil
}

// nearLimit returns the uses that are near their limits. The core reports the sessions of the other users.
func (s *slots) nearLimit() (uses []usage.Use) {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for user, held := range s.held {
		use := usage.Use{Resource: usage.ConnectedSessions, User: user, Amount: held, Limit: s.limit(user)}
		if use.NearLimit() {
			uses = append(uses, use)
		}
	}
	return uses
}

// limit returns how many slots a user may have now. The caller holds mu, as for add and remove.
func (s *slots) limit(user string) int64 { return (2*(s.held[user]+s.free) + 2) / 3 }

func (s *slots) add(user string) error {
	if s.held[user] >= s.limit(user) {
		return fmt.Errorf("%w: %s has %d sessions and feeds at this plugin, and its limit is now %d",
			sdk.CodeQuotaExceeded, cmp.Or(user, "the anonymous user"), s.held[user], s.limit(user))
	}
	s.held[user]++
	s.free--
	return nil
}

func (s *slots) remove(user string) {
	s.held[user]--
	s.free++
	if s.held[user] == 0 {
		delete(s.held, user)
	}
}

// moveTo gives the slot to the user of a login. If that user has no room, it releases the slot and returns an error.
func (s *slot) moveTo(user string) error {
	if s == nil {
		return nil
	}
	s.of.mu.Lock()
	defer s.of.mu.Unlock()
	if s.released || user == s.user {
		return nil
	}
	s.of.remove(s.user)
	err := s.of.add(user)
	s.user, s.released = user, err != nil
	return err
}

// release gives the slot back. Further calls have no effect.
func (s *slot) release() {
	if s == nil {
		return
	}
	s.of.mu.Lock()
	defer s.of.mu.Unlock()
	if !s.released {
		s.released = true
		s.of.remove(s.user)
	}
}
