package publisher

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// These limits bound what the publisher reads before it publishes a gap.
const (
	maxGapSubjects  = 10_000
	maxScanMessages = 2_000_000
	scanTimeout     = 30 * time.Second
)

// scanDescription marks the publisher's own consumer.
const scanDescription = "Grove reads which nodes the stream shows"

// audience describes what subscribers with a filter need to hear after a gap. The zero audience needs nothing.
type audience struct {
	subjects []string            // on which the filters of the stream's consumers match a gap
	untold   []string            // the consumers whose filters match no gap
	roots    []string            // of the subtrees that the consumers of the gap marker ask for
	told     int64               // the end of the last gap that was published on these subjects
	nodes    map[string]struct{} // the paths that exist according to the stream, and that no snapshot has named since

	acceptsGain bool // the consumers are listed, and no filter matches the end marker of a whole snapshot
}

// forgetBelow removes a subtree from the nodes, because the publisher cannot tell which of its nodes exist.
func (a audience) forgetBelow(roots map[string]bool) {
	for path := range a.nodes {
		for above := path; ; above, _ = sdk.SplitPath(above) {
			if roots[above] {
				delete(a.nodes, path)
			}
			if above == "/" || above == "" {
				break
			}
		}
	}
}

// audienceReader finds the audience of a stream.
type audienceReader struct {
	stream jetstream.Stream
	signer message.Signer
	prefix string
}

// read returns the audience, with its nodes only if withNodes is true. After an error it returns the part that it has.
func (r audienceReader) read(ctx context.Context, withNodes bool) (a audience, err error) {
	a, err = r.readFilters(ctx)
	if withNodes {
		var failure error
		a.nodes, failure = r.existingNodes(ctx)
		err = errors.Join(err, failure)
	}
	return a, err
}

// readFilters returns an audience with a subject for each filter of the consumers that do not get the gap marker.
func (r audienceReader) readFilters(ctx context.Context) (a audience, err error) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	consumers, seen := r.stream.ListConsumers(ctx), map[string]bool{}
	a.acceptsGain = true
	for consumer := range consumers.Info() {
		if consumer.Config.Description != scanDescription && message.PassesSnapshotEnd(r.prefix, jsapi.Filters(consumer.Config)) {
			a.acceptsGain = false
		}
		if message.PassesGapMarker(r.prefix, jsapi.Filters(consumer.Config)) {
			a.roots = append(a.roots, rootsOf(r.prefix, jsapi.Filters(consumer.Config))...)
			continue
		}
		if _, ok := message.GapSubjectOf(r.prefix, jsapi.Filters(consumer.Config)); !ok {
			a.untold = append(a.untold, consumer.Name)
		}
		for _, filter := range append(consumer.Config.FilterSubjects, consumer.Config.FilterSubject) {
			subject, ok := message.GapSubject(r.prefix, filter)
			switch {
			case !ok || seen[subject]:
			case len(a.subjects) == maxGapSubjects:
				err = fmt.Errorf("the consumers have more than %d filters", maxGapSubjects)
			default:
				seen[subject], a.subjects = true, append(a.subjects, subject)
			}
		}
	}
	slices.Sort(a.subjects)
	if consumers.Err() != nil {
		a.acceptsGain, err = false, fmt.Errorf("list the consumers: %w", consumers.Err())
	}
	return a, err
}

// rootsOf returns the roots of subtrees that have all nodes of some filters. Filters of markers alone count as "/".
func rootsOf(prefix string, filters []string) (roots []string) {
	for _, filter := range filters {
		if _, root, _ := message.ParseFilter(prefix, filter); root != "" {
			roots = append(roots, root)
		} else if strings.Count(filter, ".") > strings.Count(prefix, ".")+1 { // of long paths, which can be anywhere
			return []string{"/"}
		}
	}
	if len(roots) == 0 {
		return []string{"/"}
	}
	return roots
}

// existingNodes reads the headers in the stream, and returns the paths whose last message is no deletion.
func (r audienceReader) existingNodes(ctx context.Context) (map[string]struct{}, error) {
	ctx, cancel := context.WithTimeout(ctx, scanTimeout)
	defer cancel()
	info, err := jsapi.StreamInfo(ctx, r.stream)
	if err != nil || info.State.Msgs == 0 {
		return nil, err
	}
	last := info.State.LastSeq
	messages, stop, err := r.readHeaders(ctx, max(info.State.FirstSeq, last-min(last, maxScanMessages)+1))
	if err != nil {
		return nil, fmt.Errorf("read the stream: %w", err)
	}
	defer stop()
	nodes := map[string]struct{}{}
	for delivered := uint64(1); ; delivered++ {
		msg, err := messages.Next(jetstream.NextContext(ctx))
		if err != nil {
			return nil, fmt.Errorf("read the stream: %w", err)
		}
		meta, err := msg.Metadata()
		if err != nil || meta.Sequence.Consumer != delivered {
			return nil, errors.Join(errors.New("read the stream: a message was lost on the way"), err)
		}
		_, signed := r.signer.Verify(meta.Sequence.Stream, msg.Headers())
		switch path, ok := message.PathOf(msg.Headers()); {
		case !signed || !ok:
		case msg.Headers().Get(message.HeaderKind) == sdk.Deleted.String():
			delete(nodes, path)
		default:
			nodes[path] = struct{}{}
		}
		if meta.NumPending == 0 || meta.Sequence.Stream >= last {
			return nodes, nil
		}
	}
}

// readHeaders creates a consumer that delivers the messages from a sequence number on, without bodies. Stop deletes it.
func (r audienceReader) readHeaders(ctx context.Context, first uint64) (_ jetstream.MessagesContext, stop func(), err error) {
	creating, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	consumer, err := r.stream.CreateConsumer(creating, jetstream.ConsumerConfig{
		DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: first, AckPolicy: jetstream.AckNonePolicy,
		HeadersOnly: true, MemoryStorage: true, Replicas: 1, Description: scanDescription,
	})
	if err != nil {
		return nil, nil, err
	}
	messages, err := consumer.Messages()
	if err != nil {
		return nil, nil, err
	}
	return messages, func() {
		messages.Stop()
		deleting, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
		defer cancel()
		_ = r.stream.DeleteConsumer(deleting, consumer.CachedInfo().Name) // otherwise NATS deletes it when it is idle
	}, nil
}
