package nats

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// lines passes on each write, and then an empty text. So the writer stands still until the test asks for the next line.
type lines struct {
	ctx  context.Context
	text chan string
}

func (l lines) Write(p []byte) (int, error) {
	for _, text := range []string{string(p), ""} {
		select {
		case l.text <- text:
		case <-l.ctx.Done():
		}
	}
	return len(p), nil
}

// runningTail is a tail whose standard output and error the test reads in their order.
type runningTail struct {
	t *testing.T
	lines
}

func startTail(t *testing.T, url, subject string, earlier bool) runningTail {
	ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
	r, done := runningTail{t, lines{ctx, make(chan string)}}, make(chan struct{})
	command := &tail{
		out: &cli.Output{Stdout: r, Stderr: r}, conn: &cli.Connection{Timeout: time.Minute}, target: target{url: url}, earlier: earlier,
		selected: selection{name: subject, subject: subject}, service: "grove-service",
	}
	go func() {
		defer close(done)
		_, _ = fmt.Fprint(r, "ended: ", command.run(ctx))
	}()
	t.Cleanup(func() { stop(); <-done })
	return r
}

// expect fails unless the next lines start with the texts. It ignores what the command says about its connection.
func (r runningTail) expect(texts ...string) {
	r.t.Helper()
	for len(texts) > 0 {
		select {
		case <-r.ctx.Done():
			r.t.Fatalf("the command has not printed %q", texts[0])
		case line := <-r.text:
			if strings.HasPrefix(line, texts[0]) {
				texts = texts[1:]
			} else if line != "" && !strings.HasPrefix(line, "cannot read the change log") && !strings.HasPrefix(line, "connection lost") {
				r.t.Fatalf("the command has printed %q, want %q", line, texts[0])
			}
		}
	}
}

func TestNatsTailWithoutFromReportsAGapBesideItsFilter(t *testing.T) {
	url, conn := natsServer(t)
	tail := startTail(t, url, "grove.*.app.>", false)
	tail.expect("listening")
	if err := conn.PublishMsg(&nats.Msg{Subject: "grove.gap", Header: nats.Header{"Grove-Gap-From": {"5"}, "Grove-Gap-To": {"8"}}}); err != nil {
		t.Fatal(err)
	}
	tail.expect("gap: the changes after zxid 0x5 through 0x8 are missing")
}

// A user may only subscribe to one filter. The command says what it cannot notice, and what --from needs.
func TestNatsTailWithFewPermissions(t *testing.T) {
	url, conn := natsServer(t, &natsserver.User{Username: "ben", Password: "other", Permissions: &natsserver.Permissions{
		Publish:   &natsserver.SubjectPermission{Deny: []string{">"}},
		Subscribe: &natsserver.SubjectPermission{Allow: []string{"_INBOX.>", "grove.created.*"}},
	}})
	url = strings.Replace(url, "://", "://ben:other@", 1)
	startTail(t, url, "grove.created.*", true).expect("reading", "ended: --from needs requests to the publisher")
	live := startTail(t, url, "grove.created.*", false)
	live.expect("NATS refuses a subscription to grove.gap", "listening")
	if err := conn.PublishMsg(change(2)); err != nil {
		t.Fatal(err)
	}
	live.expect("grove.created.n2 ")
}
