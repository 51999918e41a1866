package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

// metadataUnfinished is the key in a stream's metadata that marks it until its restore has finished.
const metadataUnfinished = "grove.restoring"

const pollTimeout = time.Second // no server answers a request that was sent during an election

// Complete reports whether a stream has all its messages. That is false while its restore runs, and after it was
// interrupted.
func Complete(info *jetstream.StreamInfo) bool { return info.Config.Metadata[metadataUnfinished] == "" }

// Send creates a stream from an archive, which is s2 around nats-server's package archive. It returns when the stream is
// [Complete]. An error of the JetStream API is a [*jetstream.APIError]. After an error, an incomplete stream may remain.
func Send(ctx context.Context, conn *nats.Conn, config jetstream.StreamConfig, archive io.Reader) error {
	if _, err := Transfer(ctx, conn, config, archive, 0); err != nil {
		return err
	}
	return Finish(ctx, conn, config)
}

// Transfer is the first half of [Send]. It returns the state of the stream when that has a leader, and a majority of its
// replicas has the messages. After an error, one more Read of the archive may be under way. A caller that knows of
// an absent server passes a beginTimeout above 0, after which it gets [ErrNotBegun]. Transfer then awaits only the majority.
func Transfer(ctx context.Context, conn *nats.Conn, config jetstream.StreamConfig, archive io.Reader, beginTimeout time.Duration) (jetstream.StreamState, error) {
	marked := map[string]string{}
	maps.Copy(marked, config.Metadata)
	marked[metadataUnfinished], config.Metadata = "true", marked
	js, err := jetstream.New(conn)
	if err != nil {
		return jetstream.StreamState{}, err
	}
	state, err := upload(ctx, conn, config, archive, cmp.Or(beginTimeout, answerTimeout))
	if api, ok := errors.AsType[*jetstream.APIError](err); ok && api.ErrorCode == errCodeStreamExists {
		freeName(ctx, js, config.Name)
	} else if err == nil {
		err = awaitReplicas(ctx, js, config.Name, state.LastSeq, beginTimeout > 0)
	}
	if err != nil {
		return jetstream.StreamState{}, fmt.Errorf("restore stream %s: %w", config.Name, err)
	}
	return state, nil
}

// Finish is the second half of [Send]. It gives the stream its configuration, which makes it [Complete].
// It keeps the metadata that the stream has got meanwhile.
func Finish(ctx context.Context, conn *nats.Conn, config jetstream.StreamConfig) error {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	_, err := jsapi.ChangeStream(ctx, conn, config.Name, func(info *jetstream.StreamInfo) error {
		metadata := info.Config.Metadata
		maps.Copy(metadata, config.Metadata)
		delete(metadata, metadataUnfinished)
		info.Config = config
		info.Config.Metadata = metadata
		return nil
	})
	if err != nil {
		return fmt.Errorf("finish the restore of stream %s: %w", config.Name, err)
	}
	return nil
}

// freeName deletes a stream whose name is taken although the stream is not found, for longer than a running restore may
// pause. A NATS cluster keeps such a name for good if the restore of a stream without replicas fails before its first
// message.
func freeName(ctx context.Context, js jetstream.JetStream, name string) {
	for since := time.Now(); ; {
		if _, err := lookUp(ctx, js, name); !errors.Is(err, jetstream.ErrStreamNotFound) {
			return
		}
		if time.Since(since) > serverPatience+idleInterval {
			ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
			defer cancel()
			_ = js.DeleteStream(ctx, name) // otherwise the next restore tries again
			return
		}
		select {
		case <-time.After(idleInterval):
		case <-ctx.Done():
		}
	}
}

func lookUp(ctx context.Context, js jetstream.JetStream, name string) (*jetstream.StreamInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	stream, err := js.Stream(ctx, name)
	if err != nil {
		return nil, err
	}
	return stream.CachedInfo(), nil
}
