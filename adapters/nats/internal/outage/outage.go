// Package outage tells the adapter when it must send its clients to other members. The Grove server reports most outages
// itself, but not that its process hangs or is suspended. The adapter's process then still answers the pings of its clients,
// which would stay and get nothing.
//
// [Follow] runs two goroutines, which end before it returns.
package outage

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	probeInterval = time.Second

	// maxMisses is the number of intervals without an answer after which the server hangs. The other members close their
	// routes after as long. A count, unlike a deadline, stands still while this process is suspended too.
	maxMisses = 8
)

// Follow keeps a signal in the state of a host, and sets sdk.OutageCutOff while the host does not answer. It spares the
// only member of a cluster, whose clients have no other. When ctx ends, it sets sdk.OutageStopping and returns.
func Follow(ctx context.Context, host sdk.Host, signal *sdk.OutageSignal, log *slog.Logger) {
	var running sync.WaitGroup
	defer running.Wait()
	defer signal.Set(sdk.OutageStopping)
	reported, answers := new(sdk.OutageSignal), make(chan int)
	running.Go(func() { reported.Follow(ctx, host) })
	running.Go(func() { probe(ctx, host, answers) })
	for members, misses := 0, 0; ; {
		outage, changed := reported.Current()
		if outage == sdk.NoOutage && misses >= maxMisses {
			outage = sdk.OutageCutOff
		}
		signal.Set(outage)
		select {
		case <-changed:
		case members = <-answers:
			misses = 0
		case <-time.After(probeInterval):
			if members > 1 {
				misses++
			}
			if misses == maxMisses {
				log.Warn("NATS leaves its clients to the other members, because the Grove server does not answer")
			}
		case <-ctx.Done():
			return
		}
	}
}

// probe asks a host for its status until ctx ends, and sends the number of members in each answer.
func probe(ctx context.Context, host sdk.Host, answers chan<- int) {
	for ctx.Err() == nil {
		status, _ := host.Status(ctx) // an error is an answer too
		select {
		case answers <- len(status.Members):
		case <-ctx.Done():
		}
		sleep.For(ctx, sleep.ToNext(probeInterval))
	}
}
