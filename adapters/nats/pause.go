package nats

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/adapters/nats/internal/outage"
	"github.com/grove-coordination/grove/sdk"
)

// The adapter stops while its Grove server pauses for lack of disk space or memory. Its copy of the stream would otherwise
// fill the disk, and it would get requests that it cannot answer. To the other members it is a server that was stopped.

// pauseInterval is how often the adapter asks whether its server has room again.
const pauseInterval = time.Second

var errPaused = errors.New("the Grove server has paused for lack of disk space or memory")

// followOutages gives the adapter a signal that follows its server, until stop is called.
func (f *Frontend) followOutages(ctx context.Context) (stop func()) {
	f.outages = new(sdk.OutageSignal)
	ctx, cancel := context.WithCancel(ctx)
	var following sync.WaitGroup
	following.Go(func() { outage.Follow(ctx, f.whole, f.outages, f.log) })
	return func() {
		cancel()
		following.Wait()
	}
}

// serveUntilPause waits for the end of a pause, and calls serve. It returns errPaused when the next pause has ended serve.
func (f *Frontend) serveUntilPause(ctx context.Context, host sdk.Host, member *cluster.Member) error {
	if outage, _ := f.outages.Current(); isPaused(outage) {
		f.setReady("", errPaused)
		if !awaitStatus(ctx, host, hasRoom) {
			return context.Cause(ctx)
		}
	}
	serving, stop := context.WithCancelCause(ctx)
	watched := make(chan struct{})
	go func() { // ends with serving
		defer close(watched)
		if _, err := f.outages.Await(serving, isPaused); err == nil {
			stop(errPaused)
		}
	}()
	err := f.serve(serving, host, member)
	stop(nil)
	<-watched
	if errors.Is(context.Cause(serving), errPaused) {
		return errPaused
	}
	return err
}

// awaitStatus waits until the status of the server is as wanted. It returns false if ctx ends first.
func awaitStatus(ctx context.Context, host sdk.Host, wanted func(sdk.Status) bool) bool {
	for {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(pauseInterval):
		}
		if status, err := host.Status(ctx); err == nil && wanted(status) {
			return true
		}
	}
}

func isPaused(outage sdk.Outage) bool { return outage == sdk.OutagePaused }

// hasRoom reports whether a pause is over. A server that only helps with deletes needs its last space for the log.
func hasRoom(status sdk.Status) bool { return status.Serving && status.Shortage() == "" }
