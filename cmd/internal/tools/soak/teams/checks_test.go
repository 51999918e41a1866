package teams

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/mirror/natsmirror"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// fakeConn has one node, and gives each watch to a function.
type fakeConn struct {
	data    []byte
	getErr  error
	putErr  error
	watches func(ctx context.Context, seen func([]byte))
}

func (c *fakeConn) put(context.Context, string, []byte) error   { return c.putErr }
func (c *fakeConn) get(context.Context, string) ([]byte, error) { return c.data, c.getErr }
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

// Write 3 of five has no answer. In a story, 2@7 is write 2 with zxid 7, and 2@7x3 is its third delivery.
func TestAConsumerNeedsEachWriteOnceOrAGap(t *testing.T) {
	for story, want := range map[string]Check{
		"1@1 2@2 4@4 5@5":         "",
		"1@1 2@2 4@4 3@5 5@6":     "",
		"1@1 2@2 2@2":             "",
		"1@1 2@2 1@1x2 2@2x2":     "",
		"1@1 2@2 1@1x2 1@1":       Places,
		"1@1 gap 5@5":             "",
		"1@1 2@2 4@4 account 2@2": "",
		"2@2":                     Streams,
		"1@1 4@4":                 Streams,
		"gap 2@2 5@5":             Streams,
		"1@1 2@2 1@1":             Places,
		"1@1 2@2 gap 1@1":         Places,
		"1@1 foreign":             Privacy,
		"1@1 private":             Privacy,
	} {
		w, report := newWriter()
		for _, err := range []error{nil, nil, errors.New("timeout"), nil, nil} {
			_ = w.write(t.Context(), &fakeConn{putErr: err})
		}
		c := &consumer{user: user{team: w.team}, of: w}
		for step := range strings.FieldsSeq("gap " + story) { // every subscription begins with a gap
			tell(c, step)
		}
		for _, check := range []Check{Streams, Places, Privacy} {
			if got := report.Results()[check]; (got.Failed > 0) != (check == want) {
				t.Errorf("%s: %s: %+v", story, check, got)
			}
		}
	}
}

// tell gives a consumer one step of a story.
func tell(c *consumer, step string) {
	switch step {
	case "account":
		c.enter(c.account + 1)
	case "gap":
		_ = c.seeGap()
	case "foreign":
		c.see(natsmirror.StreamChange{Kind: sdk.Changed, Data: value{Team: "ben"}.encode()})
	case "private":
		c.see(natsmirror.StreamChange{Kind: sdk.Created, Path: PrivateNode})
	default:
		var number, zxid int64
		deliveries := 1
		_, _ = fmt.Sscanf(step, "%d@%dx%d", &number, &zxid, &deliveries)
		c.see(natsmirror.StreamChange{Kind: sdk.Changed, Zxid: zxid, Deliveries: deliveries, Data: value{Team: "ann", Number: number}.encode()})
	}
}
