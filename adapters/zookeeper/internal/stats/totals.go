package stats

import "time"

// Totals sums up packets and latencies. A latency is the time from reading a request until encoding its reply.
type Totals struct {
	Received, Sent int64 // packets; an event counts as one
	Replies        int64
	Latency        time.Duration // the sum over all replies
	Min, Max       time.Duration
	Reads          int64         // replies to requests that write nothing
	ReadLatency    time.Duration // the sum over those
}

// addReply counts one reply.
func (t *Totals) addReply(latency time.Duration) {
	if t.Replies == 0 || latency < t.Min {
		t.Min = latency
	}
	t.Replies++
	t.Latency += latency
	t.Max = max(t.Max, latency)
}

// Add adds other to t.
func (t *Totals) Add(other *Totals) {
	if other.Replies > 0 && (t.Replies == 0 || other.Min < t.Min) {
		t.Min = other.Min
	}
	t.Received += other.Received
	t.Sent += other.Sent
	t.Replies += other.Replies
	t.Latency += other.Latency
	t.Reads += other.Reads
	t.ReadLatency += other.ReadLatency
	t.Max = max(t.Max, other.Max)
}

// MeanMillis returns the mean latency in milliseconds.
func (t *Totals) MeanMillis() float64 {
	if t.Replies == 0 {
		return 0
	}
	return float64(t.Latency.Microseconds()) / float64(t.Replies) / 1000
}

// MaxMillis returns the highest latency in milliseconds. It rounds up, so that the result is never less than the mean.
func (t *Totals) MaxMillis() int64 { return (t.Max + time.Millisecond - 1).Milliseconds() }

// Batch has the latencies of replies that are written together.
type Batch struct {
	Reads, Writes Latencies
	Last          time.Duration // of the last reply of either kind
}

// Latencies sums up the latencies of some replies.
type Latencies struct {
	Count     int
	Sum, Last time.Duration
}

func (l *Latencies) add(latency time.Duration) {
	l.Count++
	l.Sum += latency
	l.Last = latency
}
