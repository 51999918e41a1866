package queue

import (
	"cmp"
	"context"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk"
)

// Subscribe joins a queue group until stop is called. It leaves the group during each outage, so that the other members get
// all requests, and still handles those that have arrived. A nil signal has no outages.
func Subscribe(conn *nats.Conn, outages *sdk.OutageSignal, subject, group string, handle nats.MsgHandler) (stop func(), err error) {
	subscription, err := conn.QueueSubscribe(subject, group, handle)
	if err != nil {
		return func() {}, err
	}
	outages = cmp.Or(outages, new(sdk.OutageSignal))
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { // the calls below fail only on a closed connection
		for joined := true; ; joined = !joined {
			_, err := outages.Await(ctx, func(o sdk.Outage) bool { return joined != (o == sdk.NoOutage) })
			switch {
			case err != nil:
				_ = subscription.Unsubscribe()
				return
			case joined:
				_ = subscription.Drain()
			default:
				subscription, _ = conn.QueueSubscribe(subject, group, handle)
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}, nil
}
