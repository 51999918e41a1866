//go:build slow

package failover

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// The other servers hear of the stream account through their routes before they open it. Its ordered consumers then begin
// right after a kill, although NATS gives some of them to the killed server.
func TestAccountThatARouteHasRegisteredSurvivesAKill(t *testing.T) {
	nodes := startServers(t)
	killed, others := split(t, nodes, func(n *node) bool { return !n.NATS.JetStreamIsLeader() })
	account, err := others[0].StreamAccounts().Open(7)
	must(t, err)
	subscribe(t, account.JetStream.Conn(), "anything")
	for _, n := range []*node{killed, others[1]} {
		until(t, func(context.Context) error {
			if _, err := n.NATS.LookupAccount(account.Name); !errors.Is(err, server.ErrAccountExpired) {
				return fmt.Errorf("the account gives %w", err)
			}
			return nil
		})
		early, err := n.ConnectAsPublisher(nats.Name(account.Name)) // as Open does when the route comes at the same moment
		must(t, err)
		early.Close()
		must(t, n.StreamAccounts().OpenAll([]int64{account.ID}))
	}
	until(t, func(ctx context.Context) error {
		_, err := account.JetStream.CreateStream(ctx, jetstream.StreamConfig{Name: "S", Replicas: 3})
		return err
	})
	awaitLook(nodes)
	killed.cut()
	killed.unwatch()
	for i := range 20 {
		request := fmt.Appendf(nil, `{"stream_name":"S","config":{"name":"o_%d","ack_policy":"none","num_replicas":1,"mem_storage":true,"inactive_threshold":%d}}`, i, time.Hour)
		must(t, account.JetStream.Conn().PublishRequest(fmt.Sprint(createPrefix, "S.o_", i), "unheard", request))
	}
	for i := range 20 {
		until(t, func(ctx context.Context) error {
			_, err := account.JetStream.CreateOrUpdateConsumer(ctx, "S", orderedConfig(fmt.Sprint("o_", i)))
			return err
		})
	}
}
