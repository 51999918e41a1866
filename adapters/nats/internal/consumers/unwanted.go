package consumers

import (
	"context"
	"math"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

const (
	sampleSize    = 20   // messages; a count by subject would return every subject of the stream
	minSampled    = 1000 // a stream with fewer messages costs too little to report
	resampleAfter = 4    // a sample is valid until the new messages exceed this part of the stream
)

// sample estimates how much of an account stream narrower paths would save.
type sample struct {
	unwanted float64 // the fraction of the messages whose paths no consumer asks for
	inputs   string  // a digest of the stream's paths and the consumers' paths
	last     uint64  // the stream's last sequence number
}

// sampleStream returns a new sample, or the previous sample if that is still valid or the stream cannot be read.
func (in *Inspector) sampleStream(ctx context.Context, s Stream, now reading, previous sample) sample {
	state, wanted := now.stream.State, in.wantedPaths(now.consumers)
	if s.ID == 0 || state.Msgs < minSampled {
		return sample{}
	}
	own, err := in.Host.StreamOf(ctx, s.Reader, false)
	if err != nil || len(now.silent) > 0 {
		return previous
	}
	if !slices.ContainsFunc(own.Paths, func(path string) bool { return !belowAny(path, wanted) }) {
		return sample{}
	}
	next := sample{inputs: digest(digest(own.Paths...), digest(wanted...)), last: state.LastSeq}
	if next.inputs == previous.inputs && next.last-previous.last < state.Msgs/resampleAfter {
		return previous
	}
	subjects, err := in.sampleSubjects(ctx, s, state)
	if err != nil {
		return previous
	}
	unwanted := slices.DeleteFunc(subjects, func(subject string) bool {
		_, path, _ := message.ParseFilter(in.Prefix, subject)
		return !strings.HasPrefix(path, "/") || !belowAny(path, own.Paths) || belowAny(path, wanted)
	})
	next.unwanted = float64(len(unwanted)) / sampleSize
	return next
}

// sampleSubjects returns the subjects of messages from all parts of a stream. Multiples of the golden ratio choose the
// messages, because equal steps could match the period of the writers.
func (in *Inspector) sampleSubjects(ctx context.Context, s Stream, state jetstream.StreamState) (subjects []string, err error) {
	stream, err := s.JetStream.Stream(ctx, in.Name)
	if err != nil {
		return nil, err
	}
	for i := range sampleSize {
		offset := uint64(math.Mod(float64(i+1)*math.Phi, 1) * float64(state.LastSeq-state.FirstSeq))
		msg, err := stream.GetMsg(ctx, state.FirstSeq+offset, jetstream.WithGetMsgSubject(">"))
		if err != nil {
			return nil, err
		}
		subjects = append(subjects, msg.Subject)
	}
	return subjects, nil
}

// wantedPaths returns the sorted roots of the subtrees that contain all nodes that some consumers ask for.
func (in *Inspector) wantedPaths(consumers []*jetstream.ConsumerInfo) (paths []string) {
	for _, c := range consumers {
		for _, filter := range jsapi.Filters(c.Config) {
			if _, root, _ := message.ParseFilter(in.Prefix, filter); root != "" {
				paths = append(paths, root)
			}
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

func belowAny(path string, roots []string) bool {
	return slices.ContainsFunc(roots, func(root string) bool { return sdk.Below(path, root) })
}
