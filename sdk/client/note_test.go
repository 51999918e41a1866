package client

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// expectNote takes a request of a kind, and returns its xid and its note.
func (p *peer) expectNote(kind sdk.OpKind) (int32, *sdk.Note) {
	p.t.Helper()
	h, _, err := wire.DecodeRequestHeader(p.frame())
	if err != nil || h.Kind != kind {
		p.t.Fatalf("request %v, want %v: %v", h.Kind, kind, err)
	}
	return h.Xid, h.Note.Clone()
}

// reconnected waits for the client's next connection.
func (s *server) reconnected() *peer {
	p, _ := s.accept()
	_ = p.nc.SetDeadline(time.Now().Add(time.Hour))
	return p.welcome(time.Hour)
}

func TestWritesHaveTheNoteOfTheirContext(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		_, p, c := connected(t)
		ctx := sdk.WithRevert(sdk.WithMessage(t.Context(), "too slow"), 9, 7)
		want := sdk.Note{Message: "too slow", Marker: sdk.MarkRevert, Reverts: 9, BackTo: 7}
		for round := range 2 {
			set := later(func() (sdk.Stat, error) { return c.Set(ctx, "/a", nil, sdk.AnyVersion) })
			if round == 0 {
				xid, _ := p.expect(sdk.OpWhoAmI)
				p.reply(xid, sdk.Message{Kind: sdk.OpWhoAmI})
			}
			xid, note := p.expectNote(sdk.OpSetData)
			p.reply(xid, sdk.Message{Kind: sdk.OpSetData})
			if _, err := set(); err != nil || note == nil || *note != want {
				t.Errorf("the write has the note %+v: %v", note, err)
			}
		}
		sync := later(func() (any, error) { return nil, c.Sync(ctx, "/") })
		xid, note := p.expectNote(sdk.OpSync)
		p.reply(xid, sdk.Message{Kind: sdk.OpSync})
		if _, err := sync(); err != nil || note != nil {
			t.Errorf("a sync has the note %+v: %v", note, err)
		}
		_, err := c.Set(sdk.WithMessage(ctx, strings.Repeat("x", sdk.MaxMessage+1)), "/a", nil, sdk.AnyVersion)
		if !errors.Is(err, sdk.CodeBadArguments) || !strings.Contains(err.Error(), "the limit is 512") {
			t.Errorf("a long message: %v", err)
		}
	})
}

// ZooKeeper and Grove 0.10.0 answer an unknown opcode with an error, and hang up. The answer can get lost.
func TestServerWithoutNotesGetsMarkedWritesAndNoMessages(t *testing.T) {
	for _, answers := range []bool{true, false} {
		simtest.Run(t, func(t *testing.T) {
			s, p, c := connected(t)
			marked := sdk.WithMarker(t.Context(), sdk.MarkImport)
			set := later(func() (sdk.Stat, error) { return c.Set(marked, "/a", nil, sdk.AnyVersion) })
			for range noteQuestions {
				xid, _ := p.expect(sdk.OpWhoAmI)
				if answers {
					p.reply(xid, sdk.Message{Kind: sdk.OpWhoAmI, Code: sdk.CodeUnimplemented})
					p.gone()
					p = s.reconnected()
					break
				}
				p.nc.Close()
				p = s.reconnected()
			}
			xid, note := p.expectNote(sdk.OpSetData)
			p.reply(xid, sdk.Message{Kind: sdk.OpSetData})
			if _, err := set(); err != nil || note != nil {
				t.Errorf("the marked write has the note %+v: %v", note, err)
			}

			explained := sdk.WithMessage(marked, "why")
			_, err := c.Set(explained, "/a", nil, sdk.AnyVersion)
			if !errors.Is(err, ErrNoMessages) || errors.Is(err, ErrUnknownOutcome) {
				t.Errorf("a write with a message: %v", err)
			}

			time.Sleep(noteRecheck) // the cluster is upgraded meanwhile
			set = later(func() (sdk.Stat, error) { return c.Set(marked, "/a", nil, sdk.AnyVersion) })
			xid, _ = p.expectNote(sdk.OpSetData) // a marker alone is not worth another question
			p.reply(xid, sdk.Message{Kind: sdk.OpSetData})
			if _, err := set(); err != nil {
				t.Errorf("a later marked write: %v", err)
			}
			set = later(func() (sdk.Stat, error) { return c.Set(explained, "/a", nil, sdk.AnyVersion) })
			xid, _ = p.expect(sdk.OpWhoAmI)
			p.reply(xid, sdk.Message{Kind: sdk.OpWhoAmI})
			xid, note = p.expectNote(sdk.OpSetData)
			p.reply(xid, sdk.Message{Kind: sdk.OpSetData})
			if _, err := set(); err != nil || note == nil || note.Message != "why" {
				t.Errorf("after the upgrade, the write has the note %+v: %v", note, err)
			}
		})
	}
}
