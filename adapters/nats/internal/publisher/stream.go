package publisher

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

// duplicateWindow is the shortest time for which nats-server can remember the ids of messages. The publisher does not need
// that memory, because each message expects a sequence number.
const duplicateWindow = 100 * time.Millisecond

// quietRoot starts the second subject of an embedded stream, which no client may use or hear. The stream stores its
// messages under the usual subjects.
const quietRoot = "_GROVE_INBOX.quiet."

// streamDescription identifies a stream that Grove has created.
const streamDescription = "every change of the Grove tree, in order"

// StreamSpec describes the stream of changes.
type StreamSpec struct {
	Name     string
	Prefix   string // of its subjects
	MaxBytes int64
	Replicas int
	Owned    bool // the stream is on an embedded server, so Grove may update it

	// FirstSequence returns the number at which [EnsureStream] begins a new stream. It may be nil.
	FirstSequence func(context.Context) (uint64, error)

	// ChooseReplicas replaces Replicas if it is not nil. It calls create with a number of replicas, perhaps several times.
	ChooseReplicas func(ctx context.Context, create func(replicas int) error) error
}

// EnsureStream returns the stream, and creates it if it is missing. It alters an existing stream only if it is owned, and
// returns [jsapi.ErrUnusable] if the stream cannot keep the changes.
func EnsureStream(ctx context.Context, js jetstream.JetStream, s StreamSpec) (jetstream.Stream, error) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	stream, err := js.Stream(ctx, s.Name)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		create := func(replicas int) (err error) {
			config := s.Config(replicas)
			config.AllowBatchPublish = hasFastBatches(js.Conn().ConnectedServerVersion())
			if s.FirstSequence != nil {
				config.FirstSeq, err = s.FirstSequence(ctx)
			}
			if err == nil {
				stream, err = js.CreateStream(ctx, config)
			}
			return err
		}
		if s.ChooseReplicas != nil {
			err = s.ChooseReplicas(ctx, create)
		} else {
			err = create(s.Replicas)
		}
	}
	if err == nil && s.Owned && !reflect.DeepEqual(s.tuned(stream.CachedInfo().Config), stream.CachedInfo().Config) {
		updated, err := jsapi.ChangeStream(ctx, js.Conn(), s.Name, func(info *jetstream.StreamInfo) error {
			info.Config = s.tuned(info.Config)
			return nil
		})
		if err == nil { // otherwise the stream works as before
			stream = updated
		}
	}
	if err != nil {
		return nil, fmt.Errorf("stream %s: %w", s.Name, err)
	}
	return stream, s.check(stream.CachedInfo().Config)
}

// hasFastBatches reports whether a version of nats-server has fast batch publishing. Some older ones refuse the setting.
func hasFastBatches(version string) bool {
	var major, minor int
	_, err := fmt.Sscanf(version, "%d.%d", &major, &minor)
	return err == nil && (major > 2 || major == 2 && minor >= 14)
}

// Config returns the configuration of a new stream. It limits the size and never the age, because the position would be
// lost with the last message.
func (s StreamSpec) Config(replicas int) jetstream.StreamConfig {
	config := jetstream.StreamConfig{
		Name:        s.Name,
		Description: streamDescription,
		Subjects:    []string{s.Prefix + ".>"},
		Storage:     jetstream.FileStorage,
		Retention:   jetstream.LimitsPolicy,
		Discard:     jetstream.DiscardOld,
		MaxBytes:    s.MaxBytes,
		Replicas:    replicas,
		DenyDelete:  true,
		Duplicates:  duplicateWindow,
	}
	if s.Owned {
		return s.tuned(config)
	}
	return config
}

// tuned returns the configuration with the settings that a stored embedded stream may lack.
func (s StreamSpec) tuned(config jetstream.StreamConfig) jetstream.StreamConfig {
	config.AllowBatchPublish, config.Duplicates = true, duplicateWindow
	if subjects := s.Prefix + ".>"; slices.Contains(config.Subjects, subjects) { // otherwise check refuses the stream
		quiet := quietRoot + s.Name + ".>"
		config.Subjects = []string{subjects, quiet}
		config.SubjectTransform = &jetstream.SubjectTransformConfig{Source: quiet, Destination: subjects}
	}
	return config
}

// quietPrefixOf returns the start of a stream's second subject, and what the stream puts in its place. Both are "" if it
// has none.
func quietPrefixOf(config jetstream.StreamConfig) (quiet, prefix string) {
	if t := config.SubjectTransform; t != nil && strings.HasPrefix(t.Source, quietRoot) {
		return strings.TrimSuffix(t.Source, ">"), strings.TrimSuffix(t.Destination, ">")
	}
	return "", ""
}

// check returns an error if a stream with this configuration cannot keep the changes.
func (s StreamSpec) check(config jetstream.StreamConfig) error {
	switch {
	case config.Retention != jetstream.LimitsPolicy:
		return fmt.Errorf("%w: %s has retention %v, which deletes messages that were read", jsapi.ErrUnusable, s.Name, config.Retention)
	case config.Mirror != nil || len(config.Sources) > 0:
		return fmt.Errorf("%w: %s is filled from other streams", jsapi.ErrUnusable, s.Name)
	case !slices.Contains(config.Subjects, s.Prefix+".>"):
		return fmt.Errorf("%w: %s has subjects %q, not %q", jsapi.ErrUnusable, s.Name, config.Subjects, s.Prefix+".>")
	case config.NoAck:
		return fmt.Errorf("%w: %s does not acknowledge messages", jsapi.ErrUnusable, s.Name)
	}
	return nil
}
