package publisher

import (
	"context"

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
	Erase func(ctx context.Context, path string) error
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
// repeats it after a failure.
func (f *follower) erase(ctx context.Context, path string) error {
	if !f.Login.erases() {
		return nil
	}
	if err := f.awaitStored(ctx); err != nil {
		return err
	}
	return f.Login.Erase(ctx, path)
}

// eraseClosed erases the nodes from which a transaction has shut the login out.
func (f *follower) eraseClosed(ctx context.Context, txn *sdk.Transaction) error {
	for i := 0; f.Login.erases() && i < len(txn.Changes); i++ {
		if c := &txn.Changes[i]; c.Private {
			if err := f.erase(ctx, c.Path); err != nil {
				return err
			}
		}
	}
	return nil
}

// Anchor ends a stream with a marker, so that a purge of changes cannot take the publisher's position with it.
func Anchor(ctx context.Context, t Target, format message.Format) error {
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
	marker := format.Progress(end.position.Zxid)
	if at := end.position; at.InSnapshot || !at.EndsTransaction() {
		marker = format.Gap(0, at.Zxid, true)
	}
	_, err = a.append([]*message.Message{marker})
	return err
}
