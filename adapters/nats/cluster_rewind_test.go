//go:build slow

package nats

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// An account loses its stream under running readers at each member. The ordered ones go on, and the durable ones end.
func TestReadersAtThreeMembersReturnToTheSharedStream(t *testing.T) {
	t.Parallel()
	c, super := openCell(t), []sdk.Identity{sdk.Super}
	for i := range c.nodes {
		settings := map[string]any{"relay": c.relays[i].Setting(), "store_dir": c.stores[i], "listen": ReserveAddress(t)}
		c.adapters[i] = run(t, configured(t, settings), steadyNode{Node: c.nodes[i]})
	}
	do := func(request access.Request) (reply access.Reply) {
		until(t, string(request.Do), func() bool { // a busy machine can cost the node its leader
			var err error
			reply, err = c.nodes[0].Access(t.Context(), sdk.Operator{Identities: super}, request)
			return err == nil || errors.Is(err, sdk.CodeNodeExists) || request.Do == access.RemoveStream && errors.Is(err, sdk.CodeNoNode)
		})
		return reply
	}
	writer := sdk.NewReopeningCaller(c.nodes[0], sdk.Login{Identities: super})
	defer writer.Close()
	write := func(path string) {
		until(t, "node created", func() bool {
			_, err := writer.Do(t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: sdk.OpenACL()})
			return err == nil || errors.Is(err, sdk.CodeNodeExists)
		})
	}
	until(t, "newest level", func() bool { return c.nodes[0].Level() == core.FeatureLevel })
	token, hash := access.NewToken()
	do(access.Request{Do: access.AddAccount, Name: "ann"})
	do(access.Request{Do: access.AddToken, Name: "ann", TokenHash: hash})
	stream := do(access.Request{Do: access.SetStream, Name: "ann", Paths: []string{"/"}}).Streams[0]
	write("/before")
	c.caughtUpWith(0, 1)
	c.caughtUpWith(0, 2)

	var readers []chan string
	var workers []jetstream.ConsumeContext
	for i := range c.nodes {
		var conn *nats.Conn
		var err error
		until(t, "login", func() bool {
			conn, err = nats.Connect(c.url(i), nats.Token(token), nats.IgnoreDiscoveredServers(), nats.MaxReconnects(-1))
			return err == nil
		})
		defer conn.Close()
		js, _ := jetstream.New(conn) // fails only for a wrong option
		var ordered, durable jetstream.Consumer
		until(t, "consumers", func() bool {
			durable, err = js.CreateOrUpdateConsumer(t.Context(), "GROVE", jetstream.ConsumerConfig{Durable: "worker"})
			if err == nil {
				ordered, err = js.OrderedConsumer(t.Context(), "GROVE", jetstream.OrderedConsumerConfig{FilterSubjects: []string{"grove.created.*", "grove.gap"}})
			}
			return err == nil
		})
		got := make(chan string, 100)
		reader, first := ordered.Consume(func(msg jetstream.Msg) { got <- msg.Subject() })
		worker, second := durable.Consume(func(jetstream.Msg) {}, jetstream.PullExpiry(2*time.Second))
		if err := errors.Join(first, second); err != nil {
			t.Fatal(err)
		}
		defer reader.Stop()
		defer worker.Stop()
		readers, workers = append(readers, got), append(workers, worker)
	}
	allGet := func(subject string) {
		for i, got := range readers {
			until(t, fmt.Sprint(subject, " at member ", i), func() bool { return len(got) > 0 && <-got == subject })
		}
	}
	allGet("grove.created.before")
	do(access.Request{Do: access.RemoveStream, Name: fmt.Sprint(stream.ID)})
	allGet("grove.gap")
	write("/after")
	allGet("grove.created.after")
	for i, worker := range workers {
		select {
		case <-worker.Closed():
		case <-time.After(2 * time.Minute):
			t.Fatalf("the worker at member %d stays silent", i)
		}
	}
}
