package jsapi

import (
	"context"
	"maps"
	"reflect"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// Change edits info.Config, which is the current configuration of a stream. Its Metadata is a copy, and is not nil. A Change
// replaces slices and pointers instead of writing through them. An error cancels the update.
type Change func(info *jetstream.StreamInfo) error

// ChangeStream locks a stream within this member, reads its configuration, applies a change, and writes the result if it
// differs. It returns the stream as it is afterwards. The change must not call ChangeStream.
//
// NATS has no conditional update. So an update from another member, or an update that has timed out, can undo the change.
func ChangeStream(ctx context.Context, conn *nats.Conn, name string, change Change) (jetstream.Stream, error) {
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(RequestTimeout))
	if err != nil {
		return nil, err
	}
	unlock, err := lockStream(ctx, keyOf(conn, name))
	if err != nil {
		return nil, err
	}
	defer unlock()
	stream, err := js.Stream(ctx, name)
	if err != nil {
		return nil, err
	}
	info := *stream.CachedInfo()
	info.Config.Metadata = maps.Collect(maps.All(info.Config.Metadata))
	before := info.Config
	before.Metadata = maps.Clone(before.Metadata)
	err = change(&info)
	if err != nil {
		return nil, err
	}
	if reflect.DeepEqual(info.Config, before) {
		return stream, nil
	}
	return js.UpdateStream(ctx, info.Config)
}

// streamKey identifies a stream at one NATS server. The streams of all accounts have the same name.
type streamKey struct{ server, account, name string }

func keyOf(conn *nats.Conn, name string) streamKey {
	key := streamKey{server: conn.ConnectedServerId(), name: name}
	if strings.HasPrefix(conn.Opts.Name, StreamAccountPrefix) {
		key.account = conn.Opts.Name
	}
	return key
}

// locked maps the streamKey of each stream that is being changed to a channel, which is closed after the change.
var locked sync.Map

func lockStream(ctx context.Context, key streamKey) (unlock func(), err error) {
	done := make(chan struct{})
	for {
		other, taken := locked.LoadOrStore(key, done)
		if !taken {
			return func() { locked.Delete(key); close(done) }, nil
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
