package backpressure

import (
	"context"
	"encoding/json"
	"sync"

	"github.com/grove-coordination/grove/core/replica/question"
)

// sender sends permits to the other members. It skips a member that has not answered the last ones, so a slow member delays
// no other. A lost permit does no harm: the member holds back its writes a little longer, or not at all.
type sender struct {
	cfg     Config
	sending sync.WaitGroup // one goroutine for each member in busy

	mu   sync.Mutex // guards busy
	busy map[string]bool
}

func newSender(cfg Config) *sender { return &sender{cfg: cfg, busy: make(map[string]bool)} }

// send does not wait for the answers.
func (s *sender) send(ctx context.Context, permits []permit) {
	if len(permits) == 0 {
		return
	}
	for _, member := range s.cfg.Store.OtherMembers(s.cfg.ID) {
		if s.setBusy(member, true) {
			continue
		}
		s.sending.Go(func() {
			defer s.setBusy(member, false)
			for _, p := range permits {
				if body, err := json.Marshal(p); err == nil {
					_, _ = question.Ask(ctx, s.cfg.Peers, member, question.Permit, body)
				}
			}
		})
	}
}

// setBusy sets the mark of a member, and returns the previous one.
func (s *sender) setBusy(member string, busy bool) (was bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	was, s.busy[member] = s.busy[member], busy
	return was
}

// wait waits for the goroutines, which end with the context of send.
func (s *sender) wait() { s.sending.Wait() }
