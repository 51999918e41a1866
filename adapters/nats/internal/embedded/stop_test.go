package embedded

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

// A goroutine of a stream that the server has missed would fail this test too.
func TestStopWaitsForStreamsThatAreBeingCreated(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		const streams = 20
		dir := t.TempDir()
		s, err := Start(Config{Listen: "127.0.0.1:0", JetStream: true, StoreDir: dir, Subject: "grove"}, slog.New(slog.DiscardHandler), nil)
		if err != nil {
			t.Fatal(err)
		}
		conn, err := s.ConnectAsPublisher()
		if err != nil {
			t.Fatal(err)
		}
		for i := range streams {
			config := fmt.Appendf(nil, `{"name": "S%d"}`, i)
			err = errors.Join(err, conn.PublishRequest(fmt.Sprint("$JS.API.STREAM.CREATE.S", i), conn.NewInbox(), config))
		}
		err = errors.Join(err, conn.Flush())
		conn.Close()
		s.Stop()
		stored, _ := filepath.Glob(filepath.Join(dir, "jetstream", "*", "streams", "S*"))
		if err != nil || len(stored) != streams {
			t.Errorf("the server has stopped with %d of %d streams; the requests: %v", len(stored), streams, err)
		}
	})
}
