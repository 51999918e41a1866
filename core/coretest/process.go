package coretest

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// file is one of the two places to which a node writes durably while it runs.
type file int

const (
	logFile  file = iota
	termFile      // with the term and the vote
)

// health is what is wrong with a process. The zero value is a healthy one.
type health struct {
	paused bool
	hung   [2]bool          // by file: no write ends
	slow   [2]time.Duration // by file: a write takes up to this much longer
	rate   int              // bytes a second that the disk writes to the log; 0: no limit
}

// process is one run of a node, from its start until it stops or its disk loses power.
//
// Go cannot stop goroutines, so a pause stops the process where it meets the outside: at the network, the disk and the
// connections of clients. Raft's goroutines also stop at their next log line, so a paused leader still leads when it
// resumes. The node's other timers keep running.
type process struct {
	id      string
	cluster *Cluster
	ledger  *ledger
	disk    *Disk
	applied atomic.Uint64    // the index of the last entry that it has applied; 0 after it has loaded a snapshot
	writing [2]chan struct{} // by file, of capacity one: full while the process writes to the file

	mu      sync.Mutex // guards all below
	health  health
	resumed time.Time     // the end of the last pause
	changed chan struct{} // closed when health has changed
	rand    *rand.Rand
}

// newProcess returns a process that runs on the disk of a seat.
func (c *Cluster) newProcess(s *seat) *process {
	s.disk.process = &process{
		id: s.ID, cluster: c, ledger: c.ledger, disk: s.disk, changed: make(chan struct{}),
		writing: [2]chan struct{}{make(chan struct{}, 1), make(chan struct{}, 1)},
		rand:    rand.New(rand.NewPCG(c.seed, uint64(time.Now().UnixNano())+uint64(s.ID[len(s.ID)-1]))),
	}
	return s.disk.process
}

// change changes the health of the process.
func (p *process) change(f func(*health)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.health.paused {
		p.resumed = time.Now()
	}
	f(&p.health)
	close(p.changed)
	p.changed = make(chan struct{})
}

// dead reports whether the process was killed or has lost power.
func (p *process) dead() bool { return p.disk.power() != nil }

// pausedSince reports whether the process was paused at any moment since a time.
func (p *process) pausedSince(since time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.health.paused || !p.resumed.Before(since)
}

// await waits while blocked returns true. It returns false if the process is dead, or if done is closed first.
func (p *process) await(done <-chan struct{}, blocked func(health) bool) bool {
	for {
		p.mu.Lock()
		now, changed := p.health, p.changed
		p.mu.Unlock()
		if !blocked(now) {
			return !p.dead()
		}
		select {
		case <-changed:
		case <-p.disk.off:
			return false
		case <-done:
			return false
		}
	}
}

// awaitResume is await for the end of a pause.
func (p *process) awaitResume(done <-chan struct{}) bool {
	return p.await(done, func(h health) bool { return h.paused })
}

// waitForDisk returns when the disk has finished a write to a file, or has lost power.
func (p *process) waitForDisk(f file) {
	if took := p.writeTime(f); took > 0 {
		timer := time.NewTimer(took)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-p.disk.off:
		}
	}
	p.await(nil, func(h health) bool { return h.paused || h.hung[f] })
}

// waitForBytes takes the time that the disk needs for so many bytes of the log.
func (p *process) waitForBytes(bytes int) {
	p.mu.Lock()
	rate := p.health.rate
	p.mu.Unlock()
	if rate > 0 {
		time.Sleep(time.Duration(bytes) * time.Second / time.Duration(rate))
	}
}

// writeTime draws the time of a write. On a healthy disk one write in a hundred takes fifty times as long.
func (p *process) writeTime(f file) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	most := time.Duration(p.cluster.latency.Load())
	if p.rand.IntN(100) == 0 {
		most *= 50
	}
	return time.Duration(p.rand.Float64() * float64(most+p.health.slow[f]))
}

// processOf returns the last process of a node, or nil if the node has never started.
func (c *Cluster) processOf(i int) *process {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.seats[i].process
}

// cure ends the pause of a node and the faults of its disk.
func (c *Cluster) cure(i int) {
	if p := c.processOf(i); p != nil {
		c.Resume(p.id)
		p.change(func(h *health) { *h = health{} })
	}
}

// Heal ends all faults of the network and the disks, and all pauses.
func (c *Cluster) Heal() {
	c.Network.Heal()
	for i := range c.Size() {
		c.cure(i)
	}
}
