package embedded

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// An account stream gets 3 MB, which nats-server alone would keep in one block. It gets as much again after a restart.
func TestAccountStreamHasSmallBlocks(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		const messages, blocks = 30, 3
		config := Config{Listen: "127.0.0.1:0", JetStream: true, StoreDir: t.TempDir(), Subject: "grove"}
		run := func() {
			s, err := Start(config, slog.New(slog.DiscardHandler), nil)
			noError(t, err)
			defer s.Stop()
			account, err := s.StreamAccounts().Open(1)
			noError(t, err)
			_, err = account.JetStream.CreateStream(t.Context(), jetstream.StreamConfig{Name: "S", MaxBytes: 64 << 20})
			noError(t, err)
			sleep.For(t.Context(), 2*blocksInterval)
			for range messages {
				_, err := account.JetStream.Publish(t.Context(), "S", make([]byte, 100_000))
				noError(t, err)
			}
		}
		run()
		run()
		if got := checkBlocks(t, filepath.Join(config.StoreDir, "*", StreamAccountName(1), "streams", "S")); got != 2*blocks {
			t.Errorf("the stream has %d blocks, want %d", got, 2*blocks)
		}
	})
}

// checkBlocks expects that the store which matches a pattern has blocks of at most 1 MiB, and returns their number.
func checkBlocks(t *testing.T, store string) int {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(store, "msgs", "*.blk"))
	noError(t, err)
	if len(files) == 0 {
		t.Errorf("%s has no blocks", store)
	}
	for _, file := range files {
		info, err := os.Stat(file)
		noError(t, err)
		if info.Size() > 1<<20 {
			t.Errorf("the block %s has %d bytes", file, info.Size())
		}
	}
	return len(files)
}
