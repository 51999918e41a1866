package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/tools/zkconn"
	"github.com/grove-coordination/grove/sdk"
)

// A field is the nodes that a run works on: a root of its own and keys below it.
type field struct {
	config *Config
	root   string
	value  []byte
}

// batch is how many requests of laying out and clearing up are on their way at a time.
const batch = 64

// lay makes the root and the keys.
func lay(ctx context.Context, config *Config) (*field, error) {
	f := &field{config: config, root: fmt.Sprintf("%s/grove-bench-%016x", strings.TrimSuffix(config.Parent, "/"), rand.Uint64()), value: make([]byte, config.Size)}
	for i := range f.value {
		f.value[i] = byte('a' + i%26)
	}
	if config.Data != "" {
		f.value = []byte(config.Data)
	}
	conn, err := dial(ctx, config.Servers[0], config)
	if err != nil {
		return nil, err
	}
	defer conn.CloseSession()
	if reply, err := conn.Do(f.create(f.root)); err != nil || reply.Code != sdk.OK {
		return nil, fmt.Errorf("create %s: %w", f.root, errors.Join(err, reply.Code.Err()))
	}
	return f, f.plant(ctx, conn)
}

// plant makes the keys, many at a time.
func (f *field) plant(ctx context.Context, conn *zkconn.Conn) error {
	keys := f.keys()
	for next, done := 0, 0; done < keys; done++ {
		for ; next < keys && next-done < batch; next++ {
			if err := conn.Queue(f.create(f.key(next))); err != nil {
				return err
			}
		}
		if err := errors.Join(ctx.Err(), conn.Flush()); err != nil {
			return err
		}
		if reply, err := conn.Next(); err != nil || reply.Code != sdk.OK {
			return fmt.Errorf("create %s: %w", f.key(done), errors.Join(err, reply.Code.Err()))
		}
	}
	return nil
}

// keys is how many nodes there are to be before the run.
func (f *field) keys() int {
	switch f.config.Load {
	case "create", "connect", "elsewhere":
		return 0
	case "watch":
		return 1
	}
	return f.config.Keys
}

func (f *field) create(path string) *sdk.Op {
	return &sdk.Op{Kind: sdk.OpCreate, Path: path, Data: f.value, ACL: sdk.OpenACL()}
}

func (f *field) key(i int) string { return fmt.Sprintf("%s/%07d", f.root, i) }
