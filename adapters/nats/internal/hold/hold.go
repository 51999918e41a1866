package hold

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/backlog"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
)

const (
	tick       = 50 * time.Millisecond
	retryDelay = time.Second // after the survey or the start of the stand-in has failed
)

// delays says how long a request waits before each step. Clients give up after 5 s, and some after 2 s.
type delays struct {
	survey  time.Duration // the survey starts
	standIn time.Duration // the stand-in starts
	guess   time.Duration // the stand-in answers without the survey; counted from the client's first request
	pass    time.Duration // it is passed on, unless the stream is missing; longer than an election
	refuse  time.Duration // it is refused
}

var defaultDelays = delays{
	survey: 300 * time.Millisecond, standIn: 1200 * time.Millisecond, guess: 4 * time.Second, pass: 10 * time.Second, refuse: time.Minute,
}

// phase says why the requests are diverted.
type phase int

const (
	unavailable phase = iota // JetStream cannot answer now
	missing                  // the stream does not exist yet
	releasing                // only the consumers of the stand-in are not there yet
)

var errDetached = errors.New("no embedded NATS server runs")

// Config describes a Holder.
type Config struct {
	Stream    jetstream.StreamConfig
	Survey    func(context.Context) (*backlog.Index, error) // tells what the stream will hold
	Requested func()                                        // is called for each diverted request, and must not block; may be nil
	Log       *slog.Logger
}

// Holder keeps the diverted requests of an embedded server. It outlives the restarts of that server.
type Holder struct {
	config Config
	delays delays

	release sync.Mutex // lets one Release run at a time

	mu       sync.Mutex       // guards the fields below
	server   *embedded.Server // nil while none is attached
	phase    phase
	waiting  []*embedded.Request
	survey   *survey   // nil until it is needed
	standIn  *standIn  // nil until it is needed
	failedAt time.Time // when the stand-in last failed to start
}

// New returns a Holder without a server.
func New(c Config) *Holder { return &Holder{config: c, delays: defaultDelays} }

// Close ends the survey and the stand-in, whose consumers are lost. The caller must detach the server first.
func (h *Holder) Close() {
	h.mu.Lock()
	stop := h.dismiss()
	h.mu.Unlock()
	stop()
}

// dismiss forgets the survey and the stand-in, and returns the function that ends them. The caller holds mu.
func (h *Holder) dismiss() (stop func()) {
	survey, standIn := h.survey, h.standIn
	h.survey, h.standIn = nil, nil
	return func() {
		if standIn != nil {
			standIn.stop()
		}
		if survey != nil {
			survey.stop()
		}
	}
}

// Attach begins to take the requests that a server has diverted since its start. The caller calls detach before it stops the
// server, which drops the requests that wait.
func (h *Holder) Attach(s *embedded.Server) (detach func(), err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.server != nil {
		return nil, errors.New("the requests of another embedded NATS server are still held")
	}
	h.setServer(s)
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { h.run(ctx, s.Diversion().Requests()) })
	return sync.OnceFunc(func() {
		stop()
		running.Wait()
		h.mu.Lock()
		defer h.mu.Unlock()
		h.setServer(nil)
	}), nil
}

// setServer replaces the server, and drops the requests of the former one. The caller holds mu.
func (h *Holder) setServer(s *embedded.Server) {
	if h.standIn != nil {
		h.waiting = append(h.waiting, h.standIn.takeOpen(everything)...)
		h.standIn.real.Store(s)
	}
	for _, r := range h.waiting {
		r.Done()
	}
	h.server, h.waiting = s, nil
}

// run takes requests until ctx ends, and looks after them and the stand-in while there are any.
func (h *Holder) run(ctx context.Context, requests <-chan *embedded.Request) {
	next := time.After(tick) // nil while there is nothing to look after
	for {
		select {
		case <-ctx.Done():
			return
		case r := <-requests:
			if h.config.Requested != nil {
				h.config.Requested()
			}
			if h.take(r); next == nil {
				next = time.After(tick)
			}
		case <-next:
			if next = nil; h.advance() {
				next = time.After(tick)
			}
		}
	}
}

func (h *Holder) take(r *embedded.Request) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.dispatch(r) {
		h.waiting = append(h.waiting, r)
	}
}

// advance deals with the requests that have waited long enough, and reports whether it must be called again.
func (h *Holder) advance() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.waiting = slices.DeleteFunc(h.waiting, h.dispatch)
	if h.standIn != nil {
		h.standIn.upkeep()
	}
	return len(h.waiting) > 0 || h.standIn != nil
}

// dispatch passes a request on, gives it to the stand-in or ends it. It returns false if the request must wait. The caller
// holds mu.
func (h *Holder) dispatch(r *embedded.Request) bool {
	waited, place := time.Since(r.Arrived), unknown
	if h.standIn != nil {
		place = h.standIn.placeOf(consumerOf(r))
	}
	switch {
	case !h.server.Diversion().IsOn(), place == moved,
		place == unknown && (h.phase == releasing || h.phase == unavailable && waited >= h.delays.pass):
		pass(r)
	case expire(r):
	case waited >= h.delays.refuse && !r.IsPull():
		r.Refuse("the stream is still being filled")
	case r.IsPull(): // the consumer may come from another member
		return place != unknown && h.standIn.offer(r, nil)
	default:
		return h.phase == missing && h.offer(r, waited)
	}
	return true
}

// offer gives a request to the stand-in if it is time for that, and reports whether it was taken. The caller holds mu.
func (h *Holder) offer(r *embedded.Request, waited time.Duration) bool {
	if h.survey == nil {
		if waited < h.delays.survey {
			return false
		}
		h.survey = startSurvey(h.config)
	}
	index, asked := h.survey.index.Load(), h.survey.firstAsked(r)
	if h.standIn == nil {
		if waited < h.delays.standIn || time.Since(h.failedAt) < retryDelay {
			return false
		}
		var err error
		if h.standIn, err = startStandIn(h.config, h.server); err != nil {
			h.failedAt = time.Now()
			h.config.Log.Warn("JetStream requests may time out until the stream is filled", "error", err)
			return false
		}
	}
	if need := kindOf(r).need; index == nil && (need == needsIndex || need == wantsIndex && time.Since(asked) < h.delays.guess) {
		return false
	}
	return h.standIn.offer(r, index)
}

// StandIn says whether the stream is still to be created. While it is, the stand-in answers the requests that would time
// out.
func (h *Holder) StandIn(on bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if on {
		h.phase = missing
	} else if h.phase == missing {
		h.phase = unavailable
	}
}

// Hold diverts the requests until the next Release.
func (h *Holder) Hold() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.server == nil {
		return errDetached
	}
	if h.phase == releasing {
		h.phase = unavailable
	}
	return h.server.Diversion().Set(true)
}

// Release creates the consumers that the stand-in has accepted, passes on the requests that wait, and stops diverting. The
// stream must be complete. After an error only the requests for the consumers that are still missing wait, and the caller
// calls Release again.
func (h *Holder) Release(ctx context.Context) error {
	h.release.Lock()
	defer h.release.Unlock()
	h.mu.Lock()
	server, standIn := h.server, h.standIn
	if server != nil {
		h.phase = releasing
	}
	h.mu.Unlock()
	if server == nil {
		return errDetached
	}
	if standIn != nil {
		if err := standIn.moveConsumers(ctx, server); err != nil {
			return err
		}
	}
	stop, err := h.stopDiverting(server)
	stop()
	return err
}

// stopDiverting passes on all requests, and returns the function that ends the survey and the stand-in.
func (h *Holder) stopDiverting(server *embedded.Server) (stop func(), err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.server != server || h.phase != releasing {
		return func() {}, errors.New("the JetStream requests were held again, or the embedded NATS server has stopped")
	}
	if h.standIn != nil {
		h.waiting = append(h.standIn.takeOpen(everything), h.waiting...)
	}
	for _, r := range h.waiting {
		pass(r)
	}
	h.waiting, h.phase = nil, unavailable
	return h.dismiss(), server.Diversion().Set(false)
}
