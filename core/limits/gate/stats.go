package gate

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/base/histogram"
	"github.com/grove-coordination/grove/sdk"
)

// reason is a limit that a client has met.
type reason int

const (
	tooLarge  reason = iota // a write was refused for its size
	forbidden               // a request was refused for lack of a permission
	refused                 // a validator refused a write
	noRoom                  // a write was refused for lack of disk space or memory
	tooFast                 // a request had to wait for its session's rate or share
	unread                  // a client was disconnected because it did not read
	stalled                 // the same, because it did not finish a request
	memory                  // a client was refused or disconnected for other memory
)

var reasonNames = [...]string{"too_large", "forbidden", "refused", "no_room", "too_fast", "unread", "stalled", "memory"}

// frontend has the size limit and the counts of one frontend.
type frontend struct {
	name          string
	maxWrite      int
	limited       [len(reasonNames)]atomic.Int64
	reads, writes histogram.Durations
}

func (g *Gate) frontend(name string) *frontend {
	f, ok := g.frontends.Load(name)
	if !ok {
		limit, own := g.cfg.MaxWriteOf[name]
		if !own {
			limit = g.cfg.MaxWrite
		}
		f, _ = g.frontends.LoadOrStore(name, &frontend{name: name, maxWrite: limit})
	}
	return f.(*frontend)
}

// refuseLarge counts a request that is too large, and returns its refusal.
func (f *frontend) refuseLarge() *sdk.Rejection {
	f.limited[tooLarge].Add(1)
	refusal := &sdk.Rejection{Op: -1, Code: sdk.CodeBadArguments, Reason: sdk.ReasonTooLarge}
	if f.maxWrite > 0 {
		refusal.Reason += fmt.Sprintf(": the limit is %d bytes (zookeeper.max_frame)", f.maxWrite)
	}
	return refusal
}

func (f *frontend) answered(kind sdk.OpKind, code sdk.Code, refusal *sdk.Refusal, took time.Duration) {
	switch {
	case kind.Writes():
		f.writes.Add(latencyScale, took)
	case kind.Info().Reads:
		f.reads.Add(latencyScale, took)
	}
	switch {
	case refusal != nil && refusal.Validator != "":
		f.limited[refused].Add(1)
	case code == sdk.CodeNoAuth:
		f.limited[forbidden].Add(1)
	}
}

// latencyScale has the buckets of [Latencies].
var latencyScale = histogram.Scale{First: int64(100 * time.Microsecond), Shift: 1, Bounds: 17}

// Latencies is a histogram of the times from requests to their replies.
type Latencies struct {
	Count  uint64
	Sum    time.Duration
	Within map[time.Duration]uint64 // requests that took at most so long
}

func latenciesOf(d *histogram.Durations) Latencies {
	bounds, within, sum := d.Read(latencyScale)
	l := Latencies{Count: within[len(bounds)], Sum: sum, Within: make(map[time.Duration]uint64)}
	for i, bound := range bounds {
		l.Within[bound] = within[i]
	}
	return l
}

// FrontendStats counts the requests of one frontend's clients since the server started.
type FrontendStats struct {
	Reads, Writes Latencies
	Limited       map[string]int64 // how often its clients have met a limit, by a word for the limit
}

// Stats is what a gate has counted.
type Stats struct {
	Frontends   map[string]FrontendStats // by name; "server" has the sessions that name no frontend
	Memory      map[sdk.MemoryUse]int64  // bytes that clients hold now
	MemoryLimit int64
}

// Stats returns what the gate has counted.
func (g *Gate) Stats() Stats {
	stats := Stats{Frontends: make(map[string]FrontendStats), Memory: make(map[sdk.MemoryUse]int64), MemoryLimit: g.cfg.Budget.Limit()}
	for use := range sdk.ForState + 1 {
		stats.Memory[use] = g.cfg.Budget.Used(use)
	}
	for _, value := range g.frontends.Range {
		f, limited := value.(*frontend), make(map[string]int64)
		for i, name := range reasonNames {
			limited[name] = f.limited[i].Load()
		}
		stats.Frontends[f.name] = FrontendStats{Reads: latenciesOf(&f.reads), Writes: latenciesOf(&f.writes), Limited: limited}
	}
	return stats
}
