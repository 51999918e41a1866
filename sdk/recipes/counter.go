package recipes

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"sync"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// Counter is a number that many programs change. It stays when sessions end. The node has it as DistributedAtomicLong of
// Curator does, in 8 bytes, or with the layout Kazoo, as text.
type Counter struct {
	Client *client.Client
	Path   string // the node of the number; made when missing
	Layout Layout
}

// Get is the present number, 0 if there is none.
func (n *Counter) Get(ctx context.Context) (int64, error) {
	value, _, err := n.read(ctx)
	return value, err
}

// Add changes the number and returns it as it is then. When the reply is lost and the number has changed since, nobody
// can tell whether this call has changed it: the error wraps [client.ErrUnknownOutcome].
func (n *Counter) Add(ctx context.Context, delta int64) (int64, error) {
	for {
		value, version, err := n.read(ctx)
		if err != nil {
			return 0, err
		}
		err = n.write(ctx, value+delta, version)
		switch {
		case err == nil:
			return value + delta, nil
		case errors.Is(err, sdk.CodeBadVersion), errors.Is(err, sdk.CodeNodeExists), errors.Is(err, sdk.CodeNoNode):
			continue // another was faster
		}
		return 0, err
	}
}

// missing is the version of a counter without a node. It lies outside the 32 bits of real versions.
const missing int64 = math.MinInt64

func (n *Counter) read(ctx context.Context) (value, version int64, err error) {
	data, stat, err := n.Client.Get(ctx, n.Path)
	switch {
	case errors.Is(err, sdk.CodeNoNode):
		return 0, missing, nil
	case err != nil:
		return 0, 0, err
	case len(data) == 0:
		return 0, int64(stat.Version), nil
	case n.Layout == Kazoo:
		value, err = strconv.ParseInt(string(data), 10, 64)
	case len(data) != 8:
		err = fmt.Errorf("%d bytes, not 8", len(data))
	default:
		value = int64(binary.BigEndian.Uint64(data))
	}
	if err != nil {
		return 0, 0, fmt.Errorf("%s is no counter: %w", n.Path, err)
	}
	return value, int64(stat.Version), nil
}

func (n *Counter) write(ctx context.Context, value, version int64) error {
	data := binary.BigEndian.AppendUint64(nil, uint64(value))
	if n.Layout == Kazoo {
		data = strconv.AppendInt(nil, value, 10)
	}
	never := func(finding) bool { return false } // another program may have written the same number
	if version == missing {
		return createOnce(ctx, n.Client, n.Path, data, sdk.ModePersistent, nil, never)
	}
	return settle(ctx, n.Client, n.Path, never, func() error {
		_, err := n.Client.Set(ctx, n.Path, data, int32(version))
		return err
	})
}

// IDs gives numbers that no program gets twice, from 1 on. It reserves a block of them in a counter at a time, so that
// most cost no request. Those of one IDs grow. Numbers that were reserved and not used are lost with the program, or with
// a reply. All methods may be called by many goroutines at once.
type IDs struct {
	Counter Counter
	Block   int64 // how many to reserve at a time; 0: 1000

	mu   sync.Mutex // guards what follows
	next int64
	end  int64 // the last of the block
}

// Next is the next number.
func (g *IDs) Next(ctx context.Context) (int64, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.next == 0 || g.next > g.end {
		block := g.Block
		if block <= 0 {
			block = 1000
		}
		end, err := g.Counter.Add(ctx, block)
		for unanswered(err) && ctx.Err() == nil {
			end, err = g.Counter.Add(ctx, block) // the numbers of the call before are lost
		}
		if err != nil {
			return 0, err
		}
		g.next, g.end = end-block+1, end
	}
	id := g.next
	g.next++
	return id, nil
}
