//go:build slow

package nats

import (
	"flag"
	"net"
	"os/exec"
	"sync"
	"sync/atomic"
	"testing"
)

// raiseParallelLimit lets ten tests run at once, unless the command line has -parallel. The tests of NATS clusters mostly
// wait, because an election takes up to 9 seconds. With all of them at once on a busy machine, their members miss heartbeats
// and keep electing. Most others call Parallel, which has a lower limit.
func raiseParallelLimit() {
	if err := flag.Set("test.parallel", "10"); err != nil {
		panic(err)
	}
}

// busy has an element for each running test that has called Parallel.
var busy = make(chan struct{}, 4)

// Parallel runs a test that needs the processor beside a few others of its kind. Its subtests must not be parallel.
// A test that fails when a timeout of the adapter expires runs alone.
func Parallel(t *testing.T) {
	t.Parallel()
	busy <- struct{}{}
	t.Cleanup(func() { <-busy })
}

// It is not parallel, because it keeps a processor busy. It ends after 50 processes or 400 addresses.
func TestReservedAddressIsFreeWhileProcessesStart(t *testing.T) {
	var starting sync.WaitGroup
	var done atomic.Bool
	t.Cleanup(starting.Wait)
	starting.Go(func() {
		defer done.Store(true)
		for i := 0; i < 50 && t.Context().Err() == nil; i++ {
			_ = exec.Command("true").Run()
		}
	})
	for i := 0; i < 400 && !done.Load(); i++ {
		listener, err := net.Listen("tcp", ReserveAddress(t))
		if err != nil {
			t.Fatal(err)
		}
		_ = listener.Close()
	}
}
