package admit

import (
	"fmt"
	"sync/atomic"
	"time"
)

const (
	troubleTime = time.Hour // for which the status of a rule reports a failure, or a write that came near a limit
	nearPercent = 75        // of a limit, from which on a write is near it
)

// trouble remembers the last failure of a rule, and the last write that came near one of its limits.
type trouble struct {
	failed atomic.Int64           // when, in milliseconds since the Unix epoch
	fault  atomic.Pointer[Record] // of the last failure in which the module ran
	near   atomic.Pointer[limitUse]
}

// limitUse is how much of a limit one write has used.
type limitUse struct {
	when        time.Time
	unit        string
	used, limit uint64
}

// Used notes that the write has used so much of a limit. Validators find it in the listener of the write.
func (c *call) Used(unit string, used, limit uint64) {
	if meter := c.door.cfg.Used; meter != nil {
		meter.NoteUse(unit, used, limit)
	}
	if limit > 0 && used >= limit-limit/100*(100-nearPercent) {
		c.rule.trouble.near.Store(&limitUse{time.Now(), unit, min(used, limit), limit})
	}
}

// noteReads notes the reads of all rules so far, if this one has added to them.
func (c *call) noteReads() {
	if guards := c.view.guards; guards.reads > c.readsBefore {
		c.Used("bytes of paths to read", uint64(guards.bytes), maxPaths)
		c.Used("reads of nodes", uint64(guards.reads), maxReads)
	}
}

// noteFailure notes a failure. Its record is nil if the module has not run.
func (t *trouble) noteFailure(fault *Record) {
	t.failed.Store(time.Now().UnixMilli())
	if fault != nil {
		t.fault.Store(fault)
	}
}

// tell adds the recent trouble to a status.
func (t *trouble) tell(status *RuleStatus, now time.Time) {
	status.Failing = now.Sub(time.UnixMilli(t.failed.Load())) < troubleTime
	if u := t.near.Load(); u != nil && now.Sub(u.when) < troubleTime {
		status.NearLimit = fmt.Sprintf("a write took %d of %d %s", u.used, u.limit, u.unit)
	}
}
