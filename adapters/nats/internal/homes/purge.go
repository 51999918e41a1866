package homes

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/sdk"
)

// purge removes from a stream the messages about the nodes that a scope no longer includes.
type purge struct {
	stream  jetstream.Stream
	prefix  string
	rights  sdk.Rights
	removed []string // the roots of spaces, whose earlier values go whatever the rights say
}

// filters returns the filters that together match these messages, and no marker.
func (p purge) filters(ctx context.Context) ([]string, error) {
	if !spaces.ReadsBelow(p.rights, "/") {
		return []string{p.prefix + ".*.>"}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	info, err := p.stream.Info(ctx, jetstream.WithSubjectFilter(p.prefix+".*.>"))
	if err != nil {
		return nil, fmt.Errorf("list the subjects: %w", err)
	}
	filters := map[string]bool{}
	for subject := range info.State.Subjects {
		path, spelled := message.PathIn(p.prefix, subject)
		if !spelled {
			msg, err := p.stream.GetLastMsgForSubject(ctx, subject)
			if err != nil {
				return nil, fmt.Errorf("read the path of a subject: %w", err)
			}
			path = message.PathStart(msg.Header)
		}
		if path == "" || p.rights.At(path)&sdk.PermRead != 0 && !p.wasInSpace(path) {
			continue
		}
		if top := p.highestLost(path); spelled && top != path {
			subject = message.Subject(p.prefix, "*", top) + ".>"
		}
		filters[subject] = true
	}
	return slices.Sorted(maps.Keys(filters)), nil
}

func (p purge) wasInSpace(path string) bool {
	return slices.ContainsFunc(p.removed, func(root string) bool { return sdk.Below(path, root) })
}

// highestLost returns the highest ancestor of a node below which all messages go, or else the node itself.
func (p purge) highestLost(path string) string {
	for {
		parent, _ := sdk.SplitPath(path)
		if len(parent) <= len("/") || !p.wasInSpace(parent) && spaces.ReadsBelow(p.rights, parent) {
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

// listTimeout is how long the search for these messages may take.
const listTimeout = time.Minute
