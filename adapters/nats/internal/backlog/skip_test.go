package backlog

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sync/semaphore"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/sdk"
)

// longLog is a host whose change log has a change of the team at some zxids, and changes of other teams at all others.
type longLog struct {
	sdk.UnimplementedHost
	last   int64
	ofTeam func(zxid int64) bool
	jumps  bool  // no transaction has a zxid just before the last
	read   int64 // counts the transactions that its feeds have passed
}

func (h *longLog) Status(context.Context) (sdk.Status, error) {
	return sdk.Status{Zxid: h.last, Last: h.last, Serving: true}, nil
}

func (h *longLog) Follow(_ context.Context, want sdk.Following) (sdk.Feed, error) {
	if h.jumps && want.From > h.last-1000 && want.From < h.last-1 {
		return nil, &sdk.CompactedError{Floor: h.last - 1}
	}
	return &longFeed{log: h, at: want.From}, nil
}

type longFeed struct {
	sdk.Feed
	log *longLog
	at  int64
}

func (f *longFeed) Close() error { return nil }

func (f *longFeed) Next(_ context.Context, dst []sdk.Transaction) (int, error) {
	f.at, f.log.read = f.at+1, f.log.read+1
	if dst[0] = (sdk.Transaction{Zxid: f.at}); f.log.ofTeam(f.at) {
		dst[0].Changes = []sdk.Change{{Kind: sdk.Changed, Path: fmt.Sprint("/", f.at), Data: make([]byte, 100)}}
	}
	return 1, nil
}

func TestFillForAnAccountReadsLittleOfALongChangeLogTwice(t *testing.T) {
	const last = 100_000
	for name, team := range map[string]struct {
		has      func(zxid int64) bool
		subjects string // at the end of the stream
		full     bool
		mostRead int64
	}{
		"silent": {func(int64) bool { return false }, "progress", false, last + minSkip},
		"quiet": {
			func(zxid int64) bool { return zxid == 7 || zxid == 9 || zxid == 50_000 || zxid == 50_001 },
			"changed.7 changed.9 changed.50000 changed.50001 progress", false, last + minSkip,
		},
		"back again": {func(zxid int64) bool { return zxid == 1 || zxid == last }, "changed.1 changed.100000", false, last + minSkip},
		"restarted":  {func(zxid int64) bool { return zxid == 1 || zxid == last }, "changed.1 changed.100000", false, last + minSkip},
		"busy":       {func(int64) bool { return true }, "changed.99999 changed.100000", true, minSkip},
		"steady":     {func(zxid int64) bool { return zxid%20 == 0 }, "changed.99980 changed.100000", true, last / 5},
		"once busy":  {func(zxid int64) bool { return zxid <= 1000 }, "changed.999 changed.1000 progress", true, last + minSkip},
	} {
		t.Run(name, func(t *testing.T) {
			natstest.Run(t, func(t *testing.T) {
				c, log, b := openTree(t).config(), &longLog{last: last, ofTeam: team.has, jumps: name == "restarted"}, startBroker(t, 0)
				c.Host, c.Until, c.MaxBytes, c.SubjectBytes = log, last, 64<<10, 1<<20
				c.Format.Visibility, c.Account = message.ShowAll, &Account{Subjects: semaphore.NewWeighted(c.SubjectBytes)}
				b.fill(c)
				got, bytes := b.subjects(), b.stream().CachedInfo().State.Bytes
				if !strings.HasSuffix(got, team.subjects) || !team.full && got != team.subjects || team.full && bytes < 63<<10 {
					t.Errorf("the stream has %d bytes: %s", bytes, got)
				}
				if log.read > team.mostRead {
					t.Errorf("the fill has read %d transactions of %d", log.read, last)
				}
			})
		})
	}
}
