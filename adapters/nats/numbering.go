package nats

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// numbering chooses the first sequence number of a new shared stream. The zero value is that of an external server.
type numbering struct {
	file string      // exists once the embedded server has had the stream; no repair removes it
	lost atomic.Bool // other members may have had the stream

	mu     sync.Mutex // guards the fields below
	had    bool       // this process has seen the stream
	chosen uint64     // for the stream that is being made, so that its survey and its fill agree
}

// numberingFile returns the value of numbering.file.
func (s Settings) numberingFile() string {
	if s.URL != "" {
		return ""
	}
	return filepath.Join(s.StoreDir, "had-"+s.Stream)
}

// noteStream records that the stream exists, so the next one replaces it.
func (n *numbering) noteStream() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.had && n.file != "" {
		_ = os.WriteFile(n.file, nil, 0o600) // the next start tries again
	}
	n.had, n.chosen = true, 0
}

// first returns the first number of a stream whose change log begins after floor, or 0 for NATS' default.
//
// A lost folder leaves no trace of its stream, and neither does a restore. So only a stream with the cluster's whole history
// counts as the first one.
func (n *numbering) first(floor int64) uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	_, err := os.Stat(n.file)
	if n.chosen == 0 && (floor > 0 || n.had || n.lost.Load() || err == nil) {
		n.chosen = publisher.UnusedSequence()
	}
	return n.chosen
}

// firstAt returns a function that calls first with the floor of a host. It waits a moment for the host to serve, because
// a restore shows only then. A host that still does not serve may have been restored.
func (n *numbering) firstAt(host sdk.Host) func(context.Context) (uint64, error) {
	return func(ctx context.Context) (uint64, error) {
		waiting, cancel := context.WithTimeout(ctx, catchUpTimeout)
		defer cancel()
		for {
			status, err := host.Status(ctx)
			if err != nil {
				return 0, err
			}
			if first := n.first(status.Floor); first > 0 || status.Serving {
				return first, nil
			}
			if !sleep.For(waiting, jsapi.MinRetryDelay) {
				return publisher.UnusedSequence(), nil
			}
		}
	}
}
