package health

import (
	"sync/atomic"
	"time"
)

// damageWarningTime is how long the vitals name a damaged module that was compiled again.
const damageWarningTime = time.Hour

// DamagedModules counts the damaged files in the cache of compiled validators. Many goroutines may use it.
type DamagedModules struct {
	count atomic.Int64
	last  atomic.Pointer[time.Time]
}

// Add counts a module.
func (d *DamagedModules) Add() {
	d.count.Add(1)
	d.last.Store(new(time.Now()))
}

// Count returns how many modules were damaged since the start.
func (d *DamagedModules) Count() int64 { return d.count.Load() }

// isRecent reports whether a module was damaged in the last hour. d may be nil.
func (d *DamagedModules) isRecent() bool {
	return d != nil && d.last.Load() != nil && time.Since(*d.last.Load()) < damageWarningTime
}
