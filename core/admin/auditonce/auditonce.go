// Package auditonce chooses the member that audits a transaction which every member applies and no client waits for, such
// as the end of a session.
//
// The member that knows the client writes the line at once. It may have died or restarted, and no other member can tell.
// So the leader asks the others whether they have written the line, and writes it if none says so. A line can thus be
// written twice, when a member that has written it does not answer. Nothing of this is in the log.
//
// [Chooser.Run] is the only goroutine, and ends with its context.
package auditonce

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/question"
)

const (
	pause    = 100 * time.Millisecond // between two rounds of questions
	patience = 10 * time.Second       // of the leader with a member that has not applied a transaction yet
	memory   = time.Minute            // for which a member at least remembers what it has written
	maxAsked = 1000                   // transactions in one question
)

// Leadership tells which server leads.
type Leadership interface {
	// OwnTerm returns the term in which this server leads, or 0.
	OwnTerm() uint64
	// LeaderTerm returns the term of the current leader, or 0 if there is none.
	LeaderTerm() uint64
}

// Config connects a Chooser to its server.
type Config struct {
	Peers      question.Transport
	Others     func() []string // returns the IDs of the other members
	Zxid       func() int64    // returns the last transaction that this server has applied
	Leadership Leadership
	Started    time.Time // when the server was opened, by the clock of the log
}

// Line holds the lines of one transaction.
type Line struct {
	Zxid  int64
	Time  int64  // of the transaction, in milliseconds since the Unix epoch
	Write func() // passes the lines to the audit log; it must not wait

	due time.Time // when the leader stops waiting for the others; zero until this server leads
}

// Chooser decides whether this member writes a line. Many goroutines may use it at once.
type Chooser struct {
	cfg  Config
	some chan struct{} // signalled: lines wait

	mu             sync.Mutex // guards the fields below; no other lock is taken under it
	waiting        []Line
	written, older map[int64]bool // the zxids of this member's lines since turned, and of the period before
	turned         time.Time
}

// New returns a Chooser that has written nothing.
func New(cfg Config) *Chooser { return &Chooser{cfg: cfg, some: make(chan struct{}, 1)} }

// Write writes a line that is this member's to write.
func (c *Chooser) Write(line Line) {
	line.Write()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.written == nil || time.Since(c.turned) > memory {
		c.written, c.older, c.turned = make(map[int64]bool), c.written, time.Now()
	}
	c.written[line.Zxid] = true
}

// Offer takes a line that should be another member's, while the server applies its transaction. The leader keeps it. So does
// a server without a leader, which may be the next one, unless it only replays its log.
func (c *Chooser) Offer(line Line) {
	if c.cfg.Leadership.OwnTerm() != 0 {
		line.due = time.Now().Add(patience)
	} else if c.cfg.Leadership.LeaderTerm() != 0 || line.Time <= c.started() {
		return
	}
	c.keep(line)
}

// started returns the time of the start by the present clock, which may have been corrected since.
func (c *Chooser) started() int64 { return time.Now().Add(-time.Since(c.cfg.Started)).UnixMilli() }

func (c *Chooser) keep(line Line) {
	c.mu.Lock()
	c.waiting = append(c.waiting, line)
	c.mu.Unlock()
	select {
	case c.some <- struct{}{}:
	default:
	}
}

// Run settles the lines that wait. When ctx ends, it writes those of the leader without asking.
func (c *Chooser) Run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-c.some:
			c.settleAll(ctx)
		case <-ctx.Done():
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
	c.settleAll(ctx)
}

// settleAll asks about the lines that this server has kept as the leader, and drops those that are left to another leader.
func (c *Chooser) settleAll(ctx context.Context) {
	c.mu.Lock()
	lines := c.waiting
	c.waiting = nil
	c.mu.Unlock()
	elected := c.cfg.Leadership.LeaderTerm() != 0 // before OwnTerm, which a new leader sets first
	leads := c.cfg.Leadership.OwnTerm() != 0
	var own []Line
	for _, line := range lines {
		if leads && line.due.IsZero() {
			line.due = time.Now().Add(patience)
		}
		if !line.due.IsZero() {
			own = append(own, line)
		} else if !elected {
			c.keep(line)
		}
	}
	others := c.cfg.Others()
	for batch := range slices.Chunk(own, maxAsked) {
		others = c.settle(ctx, batch, others)
	}
}

// answer is a member's answer to a list of zxids. Both travel in JSON.
type answer struct {
	Applied int64   `json:"applied"` // its last transaction
	Written []int64 `json:"written"` // those of the list whose lines it has written
}

// settle writes the lines that no other member has written, and keeps those that one of them may still write. It returns
// the members that have answered.
func (c *Chooser) settle(ctx context.Context, lines []Line, members []string) (answered []string) {
	zxids := make([]int64, len(lines))
	for i := range lines {
		zxids[i] = lines[i].Zxid
	}
	body, _ := json.Marshal(zxids) // numbers cannot fail
	written, applied := make(map[int64]bool), slices.Max(zxids)
	var mu sync.Mutex // guards written, applied and answered
	var asking sync.WaitGroup
	for _, member := range members {
		asking.Go(func() {
			var a answer
			text, err := question.Ask(ctx, c.cfg.Peers, member, question.Audited, body)
			if err != nil || json.Unmarshal(text, &a) != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			applied, answered = min(applied, a.Applied), append(answered, member)
			for _, zxid := range a.Written {
				written[zxid] = true
			}
		})
	}
	asking.Wait()
	for _, line := range lines {
		switch {
		case written[line.Zxid]:
		case line.Zxid > applied && time.Now().Before(line.due) && ctx.Err() == nil:
			c.keep(line)
		default:
			c.Write(line)
		}
	}
	return answered
}

// Answer answers question.Audited.
func (c *Chooser) Answer(_ context.Context, body []byte) ([]byte, error) {
	a := answer{Applied: c.cfg.Zxid()} // first, so that the lines up to there are written
	if err := json.Unmarshal(body, &a.Written); err != nil {
		return nil, err
	}
	c.mu.Lock()
	a.Written = slices.DeleteFunc(a.Written, func(zxid int64) bool { return !c.written[zxid] && !c.older[zxid] })
	c.mu.Unlock()
	return json.Marshal(a)
}
