package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

const (
	// noteRecheck is how long a client assumes that its servers do not know notes. Each question costs it a connection.
	noteRecheck = time.Minute
	// noteQuestions is how many connections in a row may break at the question before that counts as the answer no.
	noteQuestions = 3
)

// ErrNoMessages refuses a write with a message for a server that does not know messages. It wraps [sdk.CodeBadArguments].
var ErrNoMessages = fmt.Errorf("%w: this server cannot store a message, which needs a Grove cluster at feature level 9",
	sdk.CodeBadArguments)

// noteSupport finds out whether a server knows notes. Another server closes the connection at a request with a note, so the
// client asks with a harmless request before the first write with a note on each connection.
type noteSupport struct {
	turn      chan struct{} // holds a token while a goroutine asks; guards the fields below
	refusedAt time.Time     // when a server last did not know notes
	broken    int           // the connections in a row that broke at the question
}

// send is conn.send for an operation that may have a note, in op.Note or in ctx.
func (c *Client) send(ctx context.Context, conn *conn, op *sdk.Op, watch watcher) (*call, error) {
	note := sdk.NoteFor(ctx, op)
	if note != nil {
		if err := note.Validate(); err != nil {
			return nil, fmt.Errorf("%w: %w", sdk.CodeBadArguments, err)
		}
		known, err := c.notes.known(ctx, conn, note.Message != "")
		switch {
		case err != nil:
			return nil, err
		case !known && note.Message != "":
			return nil, ErrNoMessages
		case !known && op.Kind == sdk.OpRecordImport: // that server would close the connection
			return nil, sdk.CodeUnimplemented
		case !known:
			note = nil
		}
	}
	if note == op.Note {
		return conn.send(ctx, op, watch)
	}
	noted := *op
	noted.Note = note
	return conn.send(ctx, &noted, watch)
}

// known reports whether the server of a connection knows notes. After a refusal it asks again only for a message, because
// the question can break the connection under other writes.
func (s *noteSupport) known(ctx context.Context, conn *conn, forMessage bool) (bool, error) {
	if conn.knowsNotes.Load() {
		return true, nil
	}
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	isDue := s.refusedAt.IsZero() || forMessage && time.Since(s.refusedAt) >= noteRecheck
	if !conn.knowsNotes.Load() && isDue {
		if err := s.ask(ctx, conn); err != nil {
			return false, err
		}
	}
	return conn.knowsNotes.Load(), nil
}

// ask sends the question. Without an error, the server knows notes. The caller has the turn.
func (s *noteSupport) ask(ctx context.Context, conn *conn) error {
	call, err := conn.send(ctx, &sdk.Op{Kind: sdk.OpWhoAmI, Note: new(sdk.Note)}, nil)
	if err != nil {
		return err
	}
	_, err = call.wait()
	switch {
	case errors.Is(err, sdk.CodeUnimplemented):
		s.broken = noteQuestions
	case errors.Is(err, sdk.CodeConnectionLoss): // ZooKeeper may close the connection before its reply is in turn
		s.broken++
	case err != nil:
		return err
	default:
		s.broken = 0
		conn.knowsNotes.Store(true)
		return nil
	}
	if s.broken >= noteQuestions {
		s.broken = 0
		s.refusedAt = time.Now()
	}
	conn.fail() // the server closes it, and a write that followed would have an unknown outcome
	return errBroken
}
