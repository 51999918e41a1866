package auditonce

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/replica/question"
)

// member is a server with a Chooser, and one peer.
type member struct {
	*Chooser
	peer                *member
	ownTerm, leaderTerm atomic.Uint64
	zxid, lines         atomic.Int64
	dead                atomic.Bool
}

func (m *member) OwnTerm() uint64    { return m.ownTerm.Load() }
func (m *member) LeaderTerm() uint64 { return m.leaderTerm.Load() }

func (m *member) Call(ctx context.Context, _ string, _ question.Name, body []byte) ([]byte, error) {
	if m.peer.dead.Load() {
		return nil, errors.New("no answer")
	}
	return m.peer.Answer(ctx, body)
}

func (m *member) lead() {
	m.ownTerm.Store(1)
	m.leaderTerm.Store(1)
}

// apply applies the first transaction, which happens now.
func (m *member) apply() Line {
	m.zxid.Store(1)
	return m.line()
}

// applyAndWrite writes the line within the transaction, so no question sees the zxid without the line.
func (m *member) applyAndWrite() {
	m.Write(m.line())
	m.zxid.Store(1)
}

func (m *member) line() Line {
	return Line{Zxid: 1, Time: time.Now().UnixMilli(), Write: func() { m.lines.Add(1) }}
}

func TestOneMemberWritesTheLine(t *testing.T) {
	for name, test := range map[string]struct {
		story func(a, b *member)
		a, b  int64
	}{
		"the follower knows the client":    {func(a, b *member) { a.lead(); b.applyAndWrite(); a.Offer(a.apply()) }, 0, 1},
		"the follower has forgotten it":    {func(a, b *member) { a.lead(); b.leaderTerm.Store(1); b.Offer(b.apply()); a.Offer(a.apply()) }, 1, 0},
		"the follower is dead":             {func(a, b *member) { a.lead(); b.dead.Store(true); a.Offer(a.apply()) }, 1, 0},
		"the follower never applies it":    {func(a, _ *member) { a.lead(); a.Offer(a.apply()) }, 1, 0},
		"the follower applies it late":     {func(a, b *member) { a.lead(); a.Offer(a.apply()); time.Sleep(patience / 2); b.applyAndWrite() }, 0, 1},
		"a follows a leader that has died": {func(a, b *member) { b.dead.Store(true); a.Offer(a.apply()); time.Sleep(time.Hour); a.lead() }, 1, 0},
		"another member becomes leader": {func(a, _ *member) {
			a.Offer(a.apply())
			a.leaderTerm.Store(1)
			time.Sleep(time.Second)
			a.lead()
		}, 0, 0},
		"a replays its log": {func(a, _ *member) {
			old := a.apply()
			old.Time -= time.Minute.Milliseconds()
			a.Offer(old)
			a.lead()
		}, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, b := new(member), new(member)
				a.peer, b.peer = b, a
				for _, m := range []*member{a, b} {
					m.Chooser = New(Config{
						Peers: m, Others: func() []string { return []string{"peer"} }, Zxid: m.zxid.Load, Leadership: m, Started: time.Now(),
					})
					go m.Run(t.Context())
				}
				time.Sleep(time.Second)
				test.story(a, b)
				time.Sleep(2 * patience)
				if a.lines.Load() != test.a || b.lines.Load() != test.b {
					t.Errorf("a has %d lines and b %d, want %d and %d", a.lines.Load(), b.lines.Load(), test.a, test.b)
				}
			})
		})
	}
}
