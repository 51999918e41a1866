package http

import (
	"context"
	"sync"
)

// turns lets each caller have one request for a task under way, from the reading of its body to the end of its answer. Its
// other requests wait here, so that they delay no other caller.
type turns struct {
	mu   sync.Mutex              // guards busy
	busy map[login]chan struct{} // each is closed when the request of that caller ends
}

// take waits until a caller has no other request under way. The request calls release when it ends.
func (t *turns) take(ctx context.Context, l login) (release func(), err error) {
	key, mine := login{address: l.address, subject: l.subject, user: l.user}, make(chan struct{})
	for {
		other := t.claim(key, mine)
		if other == nil {
			return func() { t.release(key) }, nil
		}
		select {
		case <-other:
		case <-ctx.Done():
			return nil, errBusy
		}
	}
}

// claim notes a request of a caller and returns nil, or returns the channel of the one that is under way.
func (t *turns) claim(key login, mine chan struct{}) chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	other := t.busy[key]
	if other == nil {
		t.busy[key] = mine
	}
	return other
}

func (t *turns) release(key login) {
	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.busy[key])
	delete(t.busy, key)
}
