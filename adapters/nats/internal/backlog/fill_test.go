package backlog

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/adapters/nats/internal/restore"
	"github.com/grove-coordination/grove/sdk"
)

func TestMessagesHaveTheTimesOfTheirChangesAndNeverGoBack(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		w := openTree(t)
		w.do(create("/a", ""), create("/b", ""), create("/c", ""), create("/d", ""))
		c := w.config()
		day := time.Now().Add(-24 * time.Hour).Truncate(time.Hour)
		clock := map[string]time.Time{"/a": day, "/b": day.Add(time.Hour), "/c": day.Add(time.Minute), "/d": time.Now().Add(time.Hour)}
		c.Host = &editedHost{Host: c.Host, edit: func(txn *sdk.Transaction) error { txn.Time = clock[txn.Changes[0].Path].UnixMilli(); return nil }}
		b := startBroker(t, 0)
		b.fill(c)
		got := b.messages()
		for i, want := range []time.Time{day, day.Add(time.Hour), day.Add(time.Hour)} {
			if want = want.Add(time.Millisecond - 1); !got[i].Time.Equal(want) {
				t.Errorf("%s has the time %v, want %v", got[i].Subject, got[i].Time, want)
			}
		}
		if got[3].Time.After(time.Now()) {
			t.Errorf("a change by a leader whose clock is ahead has the time %v", got[3].Time)
		}

		c.Until, c.Before = 0, day.Add(time.Hour)
		b = startBroker(t, 0)
		if b.fill(c); b.subjects() != "created.a" {
			t.Errorf("the changes before %v are %s", c.Before, b.subjects())
		}
	})
}

// wantNoSecret fails if a message has the secret data, or has the writer of a change of a closed node.
func wantNoSecret(t *testing.T, subject string, header, body any) {
	t.Helper()
	all := fmt.Sprintf("%s %s", header, body)
	if strings.Contains(all, "secret") || strings.Contains(subject, "closed") && strings.Contains(all, `"state":"known"`) {
		t.Errorf("%s shows %s", subject, all)
	}
}

func TestANodeThatWasClosedShowsNoEarlierData(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		closed := func(path string) []sdk.Op {
			return []sdk.Op{create(path, "secret 1"), set(path, "secret 2"), setACL(path, closedACL)}
		}
		w := openTree(t)
		w.do(closed("/closed")...)
		w.do(append(closed("/closed-deleted"), remove("/closed-deleted"))...)
		w.do(append(closed("/reopened"), set("/reopened", "hidden"), setACL("/reopened", sdk.OpenACL()), set("/reopened", "shown"))...)
		w.do(create("/open", "shown"), create("/closed-later", "secret"))
		c := w.config()
		c.Format.Body, c.Format.Details = "json", true
		index, err := Survey(t.Context(), c)
		check(t, err)
		w.do(setACL("/closed-later", closedACL), remove("/closed-later"))
		b := startBroker(t, 0)
		b.fill(c)
		shown := 0
		for _, msg := range b.messages() {
			wantNoSecret(t, msg.Subject, msg.Header, msg.Data)
			shown += strings.Count(string(msg.Data), `"shown"`)
			surveyed, err := index.Get(t.Context(), server.JSApiMsgGetRequest{Seq: msg.Sequence})
			check(t, err)
			wantNoSecret(t, surveyed.Subject, surveyed.Header, surveyed.Data)
		}
		if shown != 2 {
			t.Errorf("the stream shows %d public values, want 2", shown)
		}
	})
}

func TestANodeThatIsClosedDuringTheFillShowsNoEarlierData(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		for path, want := range map[string]string{
			"/early": "created.last acl.early deleted.early created.after",
			"/last":  "created.early created.last acl.last deleted.last created.after", // the publisher needs the last message
		} {
			w := openTree(t)
			w.do(create("/early", "value of /early"), create("/last", "value of /last"))
			c, b := w.config(), startBroker(t, 0)
			reads := 0 // the first looks whether the backlog is empty, and the second writes the archive
			c.Host = &editedHost{Host: c.Host, edit: func(txn *sdk.Transaction) error {
				if txn.Zxid != c.Until {
					return nil
				}
				if reads++; reads == 2 {
					w.do(setACL(path, closedACL), remove(path), create("/after", ""))
				}
				return nil
			}}
			b.fill(c)
			if b.publishUntil(c, "grove.created.after"); b.subjects() != want {
				t.Errorf("after the closing of %s the stream has %s", path, b.subjects())
			}
			for _, msg := range b.messages() {
				if string(msg.Data) == "value of "+path {
					t.Errorf("message %d shows the %s", msg.Sequence, msg.Data)
				}
			}
		}
	})
}

func TestAChangeLogThatBeginsLaterMakesAGapAndOwesASnapshot(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		w := openTree(t)
		w.do(create("/old", ""))
		floor := w.config().Until
		w.do(create("/new", ""))
		c := w.config()
		c.Host = &editedHost{Host: w.node, floor: floor}
		b := startBroker(t, 0)
		b.fill(c)
		w.do(create("/after", ""))
		b.publishUntil(w.config(), "grove.snapshot")
		if got := b.subjects(); !strings.HasPrefix(got, "gap created.new created.after gap snapshot") || !strings.Contains(got, "snapshot.old") {
			t.Error("the stream has ", got)
		}
		if gap := b.messages()[0].Header; gap.Get("Grove-Gap-From") != "0" || gap.Get("Grove-Gap-To") != fmt.Sprint(floor) {
			t.Error("the gap is ", gap)
		}

		c.NoSnapshots, b = true, startBroker(t, 0)
		b.fill(c)
		if b.publishUntil(w.config(), "grove.created.after"); b.stream().CachedInfo().Config.Metadata["grove.gap"] != "" || b.subjects() != "gap created.new created.after" {
			t.Error("without snapshots the stream has ", b.subjects())
		}
	})
}

func TestALongTimeWithoutAMessageEndsWithAProgressMarker(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		w := openTree(t)
		w.do(create("/a", ""), create("/b", ""))
		for path, want := range map[string]string{"/a": "created.a progress", "/b": "created.b", "/c": "progress"} {
			c, b := w.config(), startBroker(t, 0)
			c.Filter, c.Before = filterOf(t, []string{path}, nil), time.Now().Add(time.Hour)
			if b.fill(c); b.subjects() != want {
				t.Errorf("the stream for %s has %s", path, b.subjects())
			}
		}
	})
}

func TestAFillThatTheChangeLogOvertakesIsNotComplete(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		w := openTree(t)
		w.writeHistory(3)
		c, b := w.config(), startBroker(t, 0)
		c.Host = &editedHost{Host: c.Host, edit: func(txn *sdk.Transaction) error {
			if txn.Zxid == c.Until {
				return &sdk.CompactedError{Floor: txn.Zxid}
			}
			return nil
		}}
		if err := Fill(t.Context(), b.conn, spec.Config(1), c); !errors.Is(err, sdk.ErrCompacted) {
			t.Fatal("the fill has ended with ", err)
		}
		if restore.Complete(b.stream().CachedInfo()) {
			t.Error("the stream is complete")
		}
	})
}
