package publisher

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

func TestConcurrentUpdatesOfOneMemberAreAllKept(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		js, stream := openStream(t)
		var updates sync.WaitGroup
		for i := range 5 {
			updates.Go(func() {
				_, err := jsapi.ChangeStream(t.Context(), js.Conn(), "GROVE", func(info *jetstream.StreamInfo) error {
					time.Sleep(100 * time.Millisecond)
					info.Config.Metadata[fmt.Sprint(i)] = "set"
					return nil
				})
				if err != nil {
					t.Error(err)
				}
			})
		}
		natstest.Settle()
		_, err := Debts{t.TempDir(), "team"}.Add(t.Context(), js, "GROVE", nil)
		updates.Wait()
		check(t, err)
		info, err := stream.Info(t.Context())
		check(t, err)
		for _, key := range []string{"0", "1", "2", "3", "4", metadataOwed} {
			if info.Config.Metadata[key] == "" {
				t.Errorf("an update has dropped the key %s", key)
			}
		}
	})
}
