package homes

import (
	"context"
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

// purge removes from a stream the messages about the nodes that a scope no longer includes.
type purge struct {
	stream    jetstream.Stream
	prefix    string
	rights    sdk.Rights
	forfeited []string // the subtrees whose earlier values go whatever the rights say
}

// filters returns the filters that together match these messages, and no marker.
func (p purge) filters(ctx context.Context) ([]string, error) {
	if !spaces.ReadsBelow(p.rights, "/") || p.isForfeited("/") {
		return []string{p.prefix + ".*.>"}, nil
	}
	paths, err := publisher.StoredPaths(ctx, p.stream, p.prefix)
	if err != nil {
		return nil, err
	}
	filters := map[string]bool{}
	for subject, path := range paths {
		if p.rights.At(path)&sdk.PermRead != 0 && !p.isForfeited(path) {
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
		if len(parent) <= len("/") || !p.isForfeited(parent) && spaces.ReadsBelow(p.rights, parent) {
			return path
		}
		path = parent
	}
}

// run purges the messages. It first calls anchor, if there are any.
func (p purge) run(ctx context.Context, anchor func() error) error {
	filters, err := p.filters(ctx)
	if len(filters) == 0 {
		return err
	}
	if err := anchor(); err != nil {
		return err
	}
	for _, filter := range filters {
		request, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
		err := p.stream.Purge(request, jetstream.WithPurgeSubject(filter))
		cancel()
		if err != nil {
			return fmt.Errorf("purge: %w", err)
		}
	}
	return nil
}
