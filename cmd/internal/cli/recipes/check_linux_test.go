package recipes

import (
	"context"
	"testing"
	"time"
)

// lateContext has a deadline but never ends, as in a program that is paused.
type lateContext struct {
	context.Context
	deadline time.Time
}

func (c lateContext) Deadline() (time.Time, bool) { return c.deadline, true }

func TestCheckThatHangsFailsAtItsDeadline(t *testing.T) {
	check := healthCheck{command: "trap '' TERM; sleep 60"}
	if check.run(lateContext{t.Context(), time.Now().Add(100 * time.Millisecond)}) == nil {
		t.Error("the check has outlived its time")
	}
}

func TestCheckThatForksSucceeds(t *testing.T) {
	check := healthCheck{command: "sleep 600 &"}
	if err := check.run(t.Context()); err != nil {
		t.Error(err)
	}
}
