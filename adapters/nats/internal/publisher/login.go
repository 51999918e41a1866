package publisher

import (
	"context"
	"fmt"
	"slices"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// Login has what the publisher needs if its host shows the tree as one login sees it. The changes of a transaction can then
// differ from one reading to the next.
type Login struct {
	// Follow opens the feed on which the publisher waits for changes, in place of the host. It may be nil.
	Follow func(ctx context.Context, want sdk.Following) (sdk.Feed, error)

	// Erase removes the values of a node from the stream, because the login may no longer read them. It is nil unless the
	// login is an sdk.Stream.Reader.
	Erase func(ctx context.Context, from jetstream.Stream, path string) error
}

func (l *Login) erases() bool { return l != nil && l.Erase != nil }

// follow opens the feed on which the follower waits.
func (f *follower) follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	if f.Login != nil && f.Login.Follow != nil {
		return f.Login.Follow(ctx, want)
	}
	return f.Host.Follow(ctx, want)
}

// erase calls Login.Erase, if there is one. It comes before the message that has caused it, so that the next publisher
// repeats it after a failure. AfterGap says that a gap already follows the node's messages.
func (f *follower) erase(ctx context.Context, path string, afterGap bool) error {
	if !f.Login.erases() {
		return nil
	}
	if err := f.awaitStored(ctx); err != nil {
		return err
	}
	if afterGap {
		return f.Login.Erase(ctx, f.laggards.target.Stream, path)
	}
	return f.Login.Erase(ctx, guardedStream{f.laggards.target.Stream, &f.purges}, path)
}

// eraseClosed erases the nodes from which a transaction has shut the login out.
func (f *follower) eraseClosed(ctx context.Context, txn *sdk.Transaction) error {
	for i := 0; f.Login.erases() && i < len(txn.Changes); i++ {
		if c := &txn.Changes[i]; c.Private {
			if err := f.erase(ctx, c.Path, false); err != nil {
				return err
			}
		}
	}
	return nil
}

// Anchor ends a stream with a marker, so that a purge of changes cannot take the publisher's position with it. It adds
// the gaps that the purge of some filters needs. No publisher may run meanwhile.
func Anchor(ctx context.Context, t Target, format message.Format, filters []string) error {
	reader := tailReader{stream: t.Stream, signer: t.Signer, foundForeign: func(_, _ uint64) {}}
	end, err := reader.findTail(ctx)
	if err != nil {
		return err
	}
	t.Shared = true // for the salt: the stream may end with the same marker
	a, err := newAppender(t, end.last, func(last uint64) (uint64, error) { return reader.skipForeign(ctx, last) })
	if err != nil {
		return err
	}
	defer a.close()
	format.MaxPayload = int(t.Conn.MaxPayload())
	at := end.position
	if at.InSnapshot || !at.EndsTransaction() {
		_, err = a.append([]*message.Message{format.Gap(0, at.Zxid, true)})
		return err
	}
	guard := purgeGuard{tell: func(ctx context.Context, consumers []*jetstream.ConsumerInfo) (err error) {
		for _, c := range consumers {
			if subject, ok := message.GapSubjectOf(format.Prefix, jsapi.Filters(c.Config)); ok && err == nil {
				_, err = a.append([]*message.Message{format.GapFor([]string{c.Name}, subject, at.Zxid)})
			}
			(&laggards{target: Target{Conn: t.Conn, Stream: t.Stream}}).noteBehind(ctx, c.Name)
		}
		return err
	}}
	_, err = a.append([]*message.Message{format.Progress(at.Zxid)})
	for i := 0; err == nil && i < len(filters); i++ {
		err = guard.prepare(ctx, t.Stream, jetstream.StreamPurgeRequest{Subject: filters[i]})
	}
	return err
}

// StoredPaths returns the path behind each subject of a stream that is about a node, also a deleted one.
func StoredPaths(ctx context.Context, stream jetstream.Stream, prefix string) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, scanTimeout)
	defer cancel()
	info, err := stream.Info(ctx, jetstream.WithSubjectFilter(prefix+".*.>"))
	if err != nil {
		return nil, fmt.Errorf("list the subjects: %w", err)
	}
	paths := map[string]string{}
	for subject := range info.State.Subjects {
		path, spelled := message.PathIn(prefix, subject)
		if !spelled {
			msg, err := stream.GetLastMsgForSubject(ctx, subject)
			if err != nil {
				return nil, fmt.Errorf("read the path of a subject: %w", err)
			}
			path = message.PathStart(msg.Header)
		}
		if path != "" {
			paths[subject] = path
		}
	}
	return paths, nil
}

// completeAudience finds the nodes by their subjects if the scan for them has failed, as it does at the limit of consumers.
// Otherwise the values of a node that the gap has closed would stay.
func (f *follower) completeAudience(ctx context.Context) error {
	if !f.Login.erases() || f.audience.nodes != nil {
		return nil
	}
	paths, err := StoredPaths(ctx, f.laggards.target.Stream, f.Format.Prefix)
	f.audience.nodes = map[string]struct{}{}
	for subject, path := range paths {
		if slices.Contains(message.DataSubjects(f.Format.Prefix, path), subject) {
			f.audience.nodes[path] = struct{}{}
		}
	}
	return err
}
