package blockfiles

import (
	"fmt"
	"time"
)

// HangsAfter is the time after which a step of a writer counts as hanging. A snapshot waits no longer for it.
const HangsAfter = 5 * time.Second

// Health says how the files of a folder are, and what has happened to them since the start.
type Health struct {
	Failure    string // why nothing is written now; "" if all is well
	Damaged    uint64 // how often damage was found
	LastDamage string // "" for none
}

// Health returns how the files are.
func (f *Folder) Health() Health {
	f.mu.Lock()
	defer f.mu.Unlock()
	report := f.health
	if !f.busy.IsZero() && time.Since(f.busy) >= HangsAfter {
		report.Failure = fmt.Sprintf("the disk has not answered for %v", time.Since(f.busy).Round(time.Second))
	}
	return report
}

// Failed reports whether a step has failed since the last NoteSuccess. A step that hangs has not failed yet.
func (f *Folder) Failed() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.health.Failure != ""
}

// BeginStep records that the writer begins something that may wait for the disk.
func (f *Folder) BeginStep() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.busy = time.Now()
}

// EndStep records that the writer rests. An error stays in Health until NoteSuccess, and only the first one is logged.
func (f *Folder) EndStep(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.busy = time.Time{}
	if err == nil {
		return
	}
	if f.health.Failure == "" {
		f.logger.Error(f.kind.Subject+" cannot be written to disk: the server keeps trying", "error", err)
	}
	f.health.Failure = err.Error()
}

// NoteSuccess records that the writer has written all that was due.
func (f *Folder) NoteSuccess() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.health.Failure != "" {
		f.health.Failure = ""
		f.logger.Info(f.kind.Subject + " can be written to disk again")
	}
}

// NoteDamage counts and logs damage.
func (f *Folder) NoteDamage(cause error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.health.Damaged++
	f.health.LastDamage = cause.Error()
	f.logger.Error(f.kind.Damage, "error", cause)
}
