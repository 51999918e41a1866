//go:build slow

package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// A replicated consumer sends the status that ends a pull at once, and each message only when a quorum knows of it.
func TestReplicatedConsumerIsServedAndTakenOver(t *testing.T) {
	f := openFleet(t, true)
	f.play("add 123")
	f.play("ok")
	f.await(func(ctx context.Context, js jetstream.JetStream) error {
		old, err := js.CreateConsumer(ctx, "GROVE", jetstream.ConsumerConfig{
			Durable: "worker", AckWait: 5 * time.Second, FilterSubjects: []string{"grove.*.>", "grove.gap", "grove.skipped"},
			Metadata: map[string]string{"grove-nats.gap": ""}, // marks the consumer of a library
		})
		if err == nil {
			_, err = old.Next(jetstream.FetchMaxWait(time.Second)) // its process crashes, so the pool needs the consumer at first
		}
		return err
	})
	var ack string
	got := map[string]bool{}
	f.await(func(ctx context.Context, js jetstream.JetStream) error {
		request := fmt.Appendf(nil, `{"name":"worker","paths":["/"],"pool":true,"max":2,"ack":%q}`, ack)
		msg, err := js.Conn().RequestWithContext(ctx, "grove-service.next", request)
		if err != nil {
			return err
		}
		var page struct {
			Ack     string
			Changes []struct{ Kind, Path string }
		}
		if json.Unmarshal(msg.Data, &page) != nil || page.Ack == "" {
			return fmt.Errorf("the reply is %s", msg.Data)
		}
		ack = page.Ack
		for _, c := range page.Changes {
			if c.Kind == "gap" {
				t.Fatal("the pool gets a gap")
			}
			got[c.Path] = true
		}
		_, err = js.Consumer(ctx, "GROVE", "worker")
		if !errors.Is(err, jetstream.ErrConsumerNotFound) || len(got) != f.written {
			return fmt.Errorf("the pool has %d of %d changes, and the request for its consumer gives %v", len(got), f.written, err)
		}
		return nil
	})
}
