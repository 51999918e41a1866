package main

import (
	"context"
	"os"
	"time"

	"github.com/grove-coordination/grove/core"
)

const (
	threadTime = 100 * time.Millisecond // between two looks at the node's activity

	// manySerial is the least number of serial writes between two looks for which the server uses one thread. Slower writes
	// wait for the disk or the network, and would gain nothing.
	manySerial = 50
)

// fitThreads runs the server's goroutines on one thread while a single client writes and waits, until ctx ends. GOMAXPROCS
// in the environment turns that off. See "Why does the server sometimes use one thread?" in manual/design.md.
func fitThreads(ctx context.Context, activity func() core.Activity, useOne func(bool)) {
	if os.Getenv("GOMAXPROCS") != "" {
		return
	}
	tick := time.NewTicker(threadTime)
	defer tick.Stop()
	for one, before := false, activity(); one || ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
		now := activity()
		serial, other := now.Serial-before.Serial, now.Other-before.Other
		if want := serial >= manySerial && 20*other <= serial && !now.Snapshot && ctx.Err() == nil; want != one {
			one = want
			useOne(one)
		}
		before = now
	}
}
