package server

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

// testConfig returns the configuration of a single server on free ports, without plugins.
func testConfig(t *testing.T) config.Config {
	cfg := config.Default()
	cfg.DataDir = filepath.Join(t.TempDir(), "data")
	cfg.Listen = config.Listen{ZooKeeper: "127.0.0.1:0", Admin: "127.0.0.1:0", Peer: "127.0.0.1:0"}
	cfg.NATS.Enabled = false
	return cfg
}

// writerFunc passes everything that is written to a function.
type writerFunc func(text string)

func (f writerFunc) Write(p []byte) (int, error) {
	f(string(p))
	return len(p), nil
}

func TestPortInUseLeavesTheDiskAlone(t *testing.T) {
	other, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	cfg := testConfig(t)
	cfg.Listen.Peer = other.Addr().String()
	err = Run(t.Context(), cfg, Options{Out: io.Discard, Log: io.Discard})
	if err == nil || !strings.HasPrefix(err.Error(), "listen.peer: "+cfg.Listen.Peer+" is in use") {
		t.Errorf("Run: %v", err)
	}
	if _, err := os.Stat(cfg.DataDir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the data folder was created: %v", err)
	}
}

// A start fails after the core has locked the data folder. With the mistake corrected, the same process can start a server
// in that folder.
func TestFailedStartReleasesTheDataFolder(t *testing.T) {
	cfg := testConfig(t)
	broken := cfg
	broken.Frontends = []config.Frontend{{Name: "f", Command: "f", Grant: []string{"everything"}}}
	err := Run(t.Context(), broken, Options{Out: io.Discard, Log: io.Discard})
	if err == nil || !strings.HasPrefix(err.Error(), "frontends: f: grant: ") {
		t.Fatalf("with a wrong grant: %v", err)
	}

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	stopWhenServing := writerFunc(func(text string) {
		if strings.Contains(text, "Ctrl-C") {
			stop()
		}
	})
	if err := Run(ctx, cfg, Options{Out: stopWhenServing, Log: io.Discard}); err != nil {
		t.Errorf("second start: %v", err)
	}
}

// A task that is done does not stop the server. A task that fails stops the others, and its error is the server's.
func TestFailingTaskStopsTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failure := errors.New("the port is gone")
		err := runAll(t.Context(), []task{
			func(context.Context) error { return nil },
			func(context.Context) error { <-time.After(time.Hour); return failure },
			func(ctx context.Context) error { <-ctx.Done(); return errors.New("interrupted") },
		})
		if !errors.Is(err, failure) {
			t.Errorf("runAll: %v", err)
		}
	})
}
