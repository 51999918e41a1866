package resume

import (
	"context"
	"slices"
	"sync"
	"time"
)

// backoff is how long a member that has not answered is not asked again.
const backoff = 5 * time.Second

// asker asks one member for positions. It sends one question at a time, for all clients that have queued meanwhile.
type asker struct {
	ask  func(body []byte) (answer []byte, err error)
	turn chan struct{} // of capacity one: held by the client whose goroutine sends the question

	mu         sync.Mutex // guards the fields below
	queue      []*query
	pauseUntil time.Time
}

// query is one session in a question.
type query struct {
	session int64
	answer  position
	done    chan struct{} // closed when answer is set
}

// position returns the member's position for a session, or the zero value if the member does not answer before ctx ends.
func (a *asker) position(ctx context.Context, id int64) position {
	own := &query{session: id, done: make(chan struct{})}
	a.mu.Lock()
	if time.Now().Before(a.pauseUntil) {
		a.mu.Unlock()
		return position{}
	}
	a.queue = append(a.queue, own)
	a.mu.Unlock()
	for {
		select {
		case <-own.done:
			return own.answer
		case <-ctx.Done(): // another client may still send the query
			return position{}
		case a.turn <- struct{}{}:
			a.sendBatch()
			<-a.turn
		}
	}
}

// sendBatch sends the oldest queries in one question. The caller has the turn.
func (a *asker) sendBatch() {
	a.mu.Lock()
	batch := slices.Clone(a.queue[:min(len(a.queue), maxAsked)])
	a.queue = slices.Delete(a.queue, 0, len(batch))
	a.mu.Unlock()
	if len(batch) == 0 {
		return
	}
	var body []byte
	for _, q := range batch {
		body = appendID(body, q.session)
	}
	answer, err := a.ask(body)
	answered := err == nil && len(answer) == positionSize*len(batch)
	if !answered {
		a.mu.Lock()
		a.pauseUntil = time.Now().Add(backoff)
		a.mu.Unlock()
	}
	for i, q := range batch {
		if answered {
			q.answer = decodePosition(answer[positionSize*i:])
		}
		close(q.done)
	}
}
