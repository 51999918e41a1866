package teams

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/sleep"
)

// fakeConn has one node, and gives each watch to a function.
type fakeConn struct {
	data    []byte
	putErr  error
	watches func(ctx context.Context, seen func([]byte))
}

func (c *fakeConn) put(context.Context, string, []byte) error   { return c.putErr }
func (c *fakeConn) get(context.Context, string) ([]byte, error) { return c.data, nil }
func (c *fakeConn) close()                                      {}

func (c *fakeConn) watch(ctx context.Context, _ string, seen func([]byte)) error {
	seen(nil)
	c.watches(ctx, seen)
	return errWatchEnded
}

func newWriter() (*writer, *Report) {
	report := new(Report)
	return &writer{user: user{team: &team{name: "ann", all: &Teams{Config: Config{Report: report}}}}, unanswered: map[int64]bool{}}, report
}

// Write 2 of three has no answer, so it may be applied last. Write 1 may return only with a restore.
func TestAWriterKnowsWhichValuesItMayRead(t *testing.T) {
	w, report := newWriter()
	for _, err := range []error{nil, errors.New("timeout"), nil} {
		_ = w.write(t.Context(), &fakeConn{putErr: err})
	}
	for _, step := range []struct{ restores, number, failures int64 }{{0, 3, 0}, {0, 2, 0}, {0, 1, 1}, {0, 0, 2}, {1, 1, 2}} {
		w.team.generation.Store(step.restores)
		_ = w.readBack(t.Context(), &fakeConn{data: value{Number: step.number, Filled: true}.encode()})
		if got := report.Results()[Writes].Failed; got != step.failures {
			t.Errorf("%+v: %d failures", step, got)
		}
	}
}

func TestAWatcherNeedsTheChangeOrTheEndOfItsWatch(t *testing.T) {
	for name, story := range map[string]struct {
		teller         string // the team whose value the watcher gets just in time; "" for none
		closes         bool
		silent, leaked int64
	}{
		"a late change":        {teller: "ann"},
		"a closed connection":  {closes: true},
		"silence":              {silent: 1},
		"another team's value": {teller: "ben", silent: 1, leaked: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, report := newWriter()
			_ = (&watcher{user: user{team: w.team}, of: w}).use(t.Context(), &fakeConn{watches: func(ctx context.Context, seen func([]byte)) {
				sleep.For(ctx, 2*SilenceLimit) // without a write, silence is right
				_ = w.write(ctx, &fakeConn{})
				sleep.For(ctx, SilenceLimit-time.Second)
				if story.teller != "" {
					seen(value{Team: story.teller, Number: 1}.encode())
				}
				if !story.closes {
					sleep.For(ctx, 2*SilenceLimit)
				}
			}})
			if got := report.Results(); got[Watchers].Failed != story.silent || got[Privacy].Failed != story.leaked {
				t.Errorf("%s: %+v", name, got)
			}
		})
	}
}
