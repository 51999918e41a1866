package rights

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/sdk"
)

// purge removes from a stream the messages about the nodes that its record no longer includes.
type purge struct {
	stream    jetstream.Stream
	prefix    string
	record    Record
	forfeited []string // the subtrees whose earlier values go whatever the rights say
}

// filters returns the filters that together match these messages, and no marker.
func (p purge) filters(ctx context.Context) ([]string, error) {
	if !spaces.ReadsBelow(p.record.Paths, "/") || p.isForfeited("/") {
		return []string{p.prefix + ".*.>"}, nil
	}
	paths, err := publisher.StoredPaths(ctx, p.stream, p.prefix)
	if err != nil {
		return nil, err
	}
	filters := map[string]bool{}
	for subject, path := range paths {
		if p.record.reads(path) && !p.isForfeited(path) {
			continue
		}
		_, spelled := message.PathIn(p.prefix, subject)
		if top := p.highestLost(path); spelled && top != path {
			subject = message.Subject(p.prefix, "*", top) + ".>"
		}
		filters[subject] = true
	}
	return slices.Sorted(maps.Keys(filters)), nil
}

func (p purge) isForfeited(path string) bool {
	return slices.ContainsFunc(p.forfeited, func(root string) bool { return sdk.Below(path, root) })
}

// highestLost returns the highest ancestor of a node below which all messages go, or else the node itself.
func (p purge) highestLost(path string) string {
	for {
		parent, _ := sdk.SplitPath(path)
		if len(parent) <= len("/") || !p.isForfeited(parent) && spaces.ReadsBelow(p.record.Paths, parent) {
			return path
		}
		path = parent
	}
}

// run purges the messages. It first calls anchor, if there are any.
func (p purge) run(ctx context.Context, anchor func(filters []string) error) error {
	filters, err := p.filters(ctx)
	if len(filters) == 0 {
		return err
	}
	if err := anchor(filters); err != nil {
		return err
	}
	return p.remove(ctx, filters)
}

// runUpTo purges the hidden subtrees of the shared stream up to a sequence number. That stream has too many subjects to
// list, and may read nothing below a hidden root.
func (p purge) runUpTo(ctx context.Context, end uint64) error {
	if end == 0 {
		return nil
	}
	filters, err := p.longSubjects(ctx)
	if err != nil {
		return err
	}
	for _, root := range p.record.hidden() {
		subject := message.Subject(p.prefix, "*", root)
		if message.IsLong(p.prefix, subject) {
			continue
		}
		for _, filter := range []string{subject, subject + ".>"} {
			msg, err := p.next(ctx, filter, 0) // it looks first, because every member writes a purge
			if err != nil {
				return err
			}
			if msg != nil {
				filters = append(filters, filter)
			}
		}
	}
	return p.remove(ctx, filters, jetstream.WithPurgeSequence(end+1))
}

// longSubjects returns the subjects of the hidden nodes that do not spell out the path.
func (p purge) longSubjects(ctx context.Context) ([]string, error) {
	subjects := map[string]bool{}
	for after := uint64(0); ; {
		msg, err := p.next(ctx, message.LongFilter(p.prefix), after)
		if msg == nil {
			return slices.Sorted(maps.Keys(subjects)), err
		}
		after = msg.Sequence
		if path := message.PathStart(msg.Header); path != "" && !p.record.reads(path) {
			subjects[msg.Subject] = true
		}
	}
}

// next returns the first message of a filter after a sequence number, or nil.
func (p purge) next(ctx context.Context, filter string, after uint64) (*jetstream.RawStreamMsg, error) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	msg, err := p.stream.GetMsg(ctx, after+1, jetstream.WithGetMsgSubject(filter))
	if errors.Is(err, jetstream.ErrMsgNotFound) {
		return nil, nil
	}
	return msg, err
}

func (p purge) remove(ctx context.Context, filters []string, options ...jetstream.StreamPurgeOpt) error {
	for _, filter := range filters {
		request, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
		err := p.stream.Purge(request, append(options, jetstream.WithPurgeSubject(filter))...)
		cancel()
		if err != nil {
			return fmt.Errorf("purge: %w", err)
		}
	}
	return nil
}
