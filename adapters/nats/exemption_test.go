package nats_test

import (
	"fmt"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

// addSubjects creates nodes whose paths begin with a prefix, and returns the most subjects that the stream had meanwhile.
func (o *teams) addSubjects(conn *client.Conn, prefix string, count int) (peak uint64) {
	o.t.Helper()
	for i := range count {
		o.write(fmt.Sprint(prefix, i), "")
		time.Sleep(50 * time.Millisecond)
		peak = max(peak, infoOfStream(o.t, conn).State.NumSubjects)
	}
	return peak
}

// Without a memory limit, the adapter stores subjects as release 0.5.0 does.
func TestUpgradeKeepsMessagesAboveTheLimitOfSubjects(t *testing.T) {
	for login, memory := range map[string]int{"": 16_000, "ann": 64_000} { // about 40 subjects
		natstest.Run(t, func(t *testing.T) {
			dir := t.TempDir()
			o := openTeams(t, map[string]any{"store_dir": dir})
			o.setStream("ann", "/open")
			conn := o.connect(login)
			declare(t, conn, "away", "grove.*.open.*")
			restart := func(memory int) {
				o.adapter.stop()
				o.serve(map[string]any{"store_dir": dir, "memory": memory})
				conn = o.connect(login)
				time.Sleep(5 * time.Second)
			}
			wantUnread := func(when string, want uint64) {
				t.Helper()
				if got := declare(t, conn, "away", "grove.*.open.*").CachedInfo().NumPending; got != want {
					t.Fatalf("login %q, %s: %d unread messages, want %d", login, when, got, want)
				}
			}
			o.addSubjects(conn, "/open/a", 60)
			restart(memory)
			wantUnread("after the upgrade", 60)
			o.addSubjects(conn, "/open/b", 15)
			restart(memory)
			wantUnread("after writes and a restart", 75)
			restart(0)
			o.addSubjects(conn, "/open/c", 45)
			restart(memory)
			wantUnread("after a downgrade and another upgrade", 120)

			upgraded := infoOfStream(t, conn).State.NumSubjects
			for round := range 4 { // a restart gives no more room
				peak := o.addSubjects(conn, fmt.Sprint("/open/d", round, "-"), 15)
				if now := infoOfStream(t, conn).State.NumSubjects; peak > upgraded+26 || now < upgraded+10 {
					t.Fatalf("login %q, round %d: %d subjects after a peak of %d, want about %d", login, round, now, peak, upgraded+20)
				}
				restart(memory)
			}
			o.addSubjects(conn, "/open/e", 200)
			if peak := o.addSubjects(conn, "/open/f", 20); peak > 45 {
				t.Errorf("login %q: the stream still has %d subjects, want about 40", login, peak)
			}
		})
	}
}
