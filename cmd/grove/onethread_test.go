package main

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/core"
)

func TestOneThreadOnlyForASingleWriter(t *testing.T) {
	t.Setenv("GOMAXPROCS", "")
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		looks := make(chan core.Activity)
		var one atomic.Bool
		go fitThreads(ctx, func() core.Activity { return <-looks }, one.Store)
		var sum core.Activity
		step := func(story string, since core.Activity, want bool) {
			sum = core.Activity{Serial: sum.Serial + since.Serial, Other: sum.Other + since.Other, Snapshot: since.Snapshot}
			looks <- sum
			if synctest.Wait(); one.Load() != want {
				t.Errorf("%s: one thread is %v", story, !want)
			}
		}
		step("the log was replayed", core.Activity{Serial: 9000}, false)
		step("the server is idle", core.Activity{}, false)
		step("a client writes to a slow disk", core.Activity{Serial: 20}, false)
		step("the disk is fast", core.Activity{Serial: 300}, true)
		step("other clients read", core.Activity{Serial: 300, Other: 30}, false)
		step("only a probe reads", core.Activity{Serial: 300, Other: 2}, true)
		step("a snapshot begins", core.Activity{Serial: 300, Snapshot: true}, false)
		step("it has ended", core.Activity{Serial: 300}, true)
		stop()
		step("the server stops", core.Activity{Serial: 300}, false)
	})
}

func TestOperatorsNumberOfThreadsStays(t *testing.T) {
	t.Setenv("GOMAXPROCS", "2")
	fitThreads(t.Context(), func() core.Activity {
		t.Fatal("the server looks at its activity")
		return core.Activity{}
	}, nil)
}
