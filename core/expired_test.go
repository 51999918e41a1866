package core

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// logLines takes what is logged, and passes on the lines that have a word in them.
type logLines struct {
	word  string
	lines chan string
}

func (l *logLines) Write(p []byte) (int, error) {
	if strings.Contains(string(p), l.word) {
		l.lines <- string(p)
	}
	return len(p), nil
}

// TestExpiryIsLogged: the log names the client of a session that expired, whether its connection had ended or not, and
// never the hash of its password.
func TestExpiryIsLogged(t *testing.T) {
	for _, leaves := range []bool{true, false} {
		t.Run(fmt.Sprintf("leaves=%v", leaves), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				out := &logLines{"expired", make(chan string, 9)}
				n := openNode(t, Config{ID: "n1", MinTimeout: 20 * time.Millisecond, Tick: 5 * time.Millisecond,
					Logger: slog.New(slog.NewTextHandler(out, nil))})
				c := openClient(t, n, sdk.Login{Timeout: 50 * time.Millisecond, Identities: []sdk.Identity{
					{Scheme: "ip", ID: "192.0.2.7"}, {Scheme: "digest", ID: "ann:c2VjcmV0"}, {Scheme: "x509", ID: "CN=ann"}}})
				if leaves {
					_ = c.Close()
				}
				want := fmt.Sprintf(`msg="session expired" room=core session=%#x timeout=50ms client=192.0.2.7 user="digest:ann x509:CN=ann"`+"\n", c.Info().ID)
				select {
				case line := <-out.lines:
					if !strings.HasSuffix(line, want) {
						t.Errorf("logged %s\nwant %s", line, want)
					}
				case <-within(t).Done():
					t.Error("nothing is logged")
				}
			})
		})
	}
}

// TestManyExpiriesAreCounted: a crowd that goes at once does not flood the log.
func TestManyExpiriesAreCounted(t *testing.T) {
	const crowd = 3 * maxExpiredLines
	var out strings.Builder
	n := wired(t, Config{Logger: slog.New(slog.NewTextHandler(&out, nil))}, nil)
	n.leadership.ownTerm.Store(1)
	for id := range int64(crowd) {
		n.chores.expirer.noteExpiry(id, n.sessions.state.Sessions.Open(id, nil, 4000), nil)
	}
	n.chores.expirer.logExpiries()
	n.chores.expirer.logExpiries()
	if lines := strings.Count(out.String(), "\n"); lines != maxExpiredLines+1 || !strings.HasSuffix(out.String(), fmt.Sprintf("count=%d\n", crowd-maxExpiredLines)) {
		t.Errorf("%d lines, the last of %s", lines, out.String())
	}
}
