package views

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/semaphore"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/queue"
	"github.com/grove-coordination/grove/adapters/nats/internal/replies"
	"github.com/grove-coordination/grove/adapters/nats/internal/service"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

const maxQueued = 1 << 20 // bytes of the requests of copies that have found no place

// followAnswerer returns the reply to a request to follow. The position is nil if the request has none.
type followAnswerer func(memory budget.Reserver, q followRequest, at *message.Position) *nats.Msg

// followRequests limits the requests to follow that wait at a time. Each of them has a place and a goroutine.
//
// When all places are taken, the requests of copies get their replies in turn, without waiting for a message. A refusal
// would starve them, because the other copies take their places again at once.
type followRequests struct {
	limit   int64
	whose   string        // describes the clients, for a refusal
	waiting *atomic.Int32 // counts the requests that have a place
	memory  replies.Memory
	answer  followAnswerer

	places *semaphore.Weighted
	queued *queue.Queue
}

// newFollowRequests returns room for limit requests. The caller must close it.
func newFollowRequests(limit int64, whose string, waiting *atomic.Int32, memory replies.Memory, answer followAnswerer) *followRequests {
	return &followRequests{
		limit: limit, whose: whose, waiting: waiting, memory: memory, answer: answer,
		places: semaphore.NewWeighted(limit), queued: queue.New(maxQueued, 1),
	}
}

// receive starts to answer a request with a reply of at most maxPayload bytes. It does not wait.
func (r *followRequests) receive(m *nats.Msg, maxPayload int) {
	q, at, err := parseFollow(m.Data)
	q.maxPayload = maxPayload
	answer := func() {
		memory := r.memory.Begin()
		defer memory.Free()
		_ = m.RespondMsg(r.answer(memory, q, at)) // the client may have gone
	}
	refuse := func() {
		text := fmt.Sprintf("%d requests to follow %s are waiting, which is the limit", r.limit, r.whose)
		_ = m.RespondMsg(service.ErrorReply(sdk.CodeSystemError, text))
	}
	switch {
	case err != nil:
		_ = m.RespondMsg(service.ErrorReply(sdk.CodeBadArguments, err.Error()))
	case r.places.TryAcquire(1):
		go func() {
			defer r.places.Release(1)
			r.waiting.Add(1)
			defer r.waiting.Add(-1)
			answer()
		}()
	case q.Path != "":
		q.WaitMS = 0
		r.queued.Add(queue.Request{Msg: m, Serve: answer, Refuse: refuse})
	default:
		refuse()
	}
}

// close returns when no request is being answered. The caller must first end their waits.
func (r *followRequests) close() {
	r.queued.Close()
	_ = r.places.Acquire(context.Background(), r.limit) // fails only when its context ends
}
