package publisher

import "sync/atomic"

// Stats says what a Publisher has done in all its attempts.
type Stats struct {
	Messages  int64 // that NATS has acknowledged
	Gaps      int64
	Snapshots int64
	Skipped   int64 // changes and nodes that were too large for any message
	Truncated int64 // messages with only a part of the data
	Foreign   int64 // messages of other programs that the publisher found at the end of the stream

	Zxid int64 // of the last acknowledged message
	Time int64 // of the last acknowledged transaction, in Unix milliseconds; 0 if unknown
	Idle bool  // NATS has acknowledged all that there is to publish
}

// Stats returns the current numbers.
func (p *Publisher) Stats() Stats {
	c := &p.counters
	return Stats{
		Zxid: c.zxid.Load(), Time: c.time.Load(), Messages: c.acked.Load(), Gaps: c.gaps.Load(), Snapshots: c.snapshots.Load(),
		Skipped: c.skipped.Load(), Truncated: c.truncated.Load(), Foreign: c.foreign.Load(),
		Idle: c.waiting.Load() && c.sent.Load() == c.acked.Load(),
	}
}

// commit identifies the transaction of a message, by its zxid and its time in Unix milliseconds. The time is 0 if unknown.
type commit struct{ zxid, time int64 }

// counters holds the numbers of Stats. Any number of goroutines may use it.
type counters struct {
	sent, acked                                  atomic.Int64 // messages
	gaps, snapshots, skipped, truncated, foreign atomic.Int64
	zxid, time                                   atomic.Int64

	lastChecked atomic.Uint64 // the end of the stream when foreign messages were last counted
	waiting     atomic.Bool   // the follower has read the whole change log
}

// startAttempt forgets the messages that were in flight when the last attempt ended. They were answered, or never will be.
func (c *counters) startAttempt() {
	c.waiting.Store(false)
	c.sent.Store(c.acked.Load())
}

// ack counts a message that NATS has acknowledged.
func (c *counters) ack(at commit) {
	c.zxid.Store(at.zxid)
	if at.time != 0 {
		c.time.Store(at.time)
	}
	c.acked.Add(1)
}

// addForeign records that the stream ends with n foreign messages, at the sequence number last. It counts those that it has
// not counted before, and returns their number.
func (c *counters) addForeign(n, last uint64) (added uint64) {
	if before := c.lastChecked.Swap(last); before < last && n > 0 {
		added = min(n, last-before)
	}
	c.foreign.Add(int64(added))
	return added
}
