package nats

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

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

func startTail(t *testing.T, url, subject string, fromStream bool) runningTail {
	ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
	r, done := runningTail{t, lines{ctx, make(chan string)}}, make(chan struct{})
	command := &tail{
		out: &cli.Output{Stdout: r, Stderr: r}, conn: &cli.Connection{Timeout: time.Minute}, target: target{url: url}, fromStream: fromStream,
		selected: selection{name: subject, subject: subject},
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
			} else if line != "" && !strings.HasPrefix(line, "cannot read the stream") && !strings.HasPrefix(line, "connection lost") {
				r.t.Fatalf("the command has printed %q, want %q", line, texts[0])
			}
		}
	}
}

func printed(zxid int) string { return fmt.Sprintf("grove.created.n%d ", zxid) }

// fill creates the stream if it is missing, and publishes a change for each zxid.
func fill(t *testing.T, conn *nats.Conn, zxids ...int) jetstream.JetStream {
	t.Helper()
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute))
	if err == nil {
		_, err = js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "GROVE", Subjects: []string{"grove.>"}})
	}
	for i := 0; i < len(zxids) && err == nil; i++ {
		_, err = js.PublishMsg(t.Context(), change(zxids[i]))
	}
	if err != nil {
		t.Fatal(err)
	}
	return js
}

// The command is printing change 4 when the stream is replaced by one with other changes.
func TestNatsTailGoesOnByZxidInAnotherStream(t *testing.T) {
	const replaced = "gap: the stream was replaced or cut"
	for name, test := range map[string]struct {
		zxids []int
		want  []string
	}{
		"refilled":             {[]int{1, 2, 3, 4, 5}, []string{printed(5)}},
		"with lower numbers":   {[]int{4, 5, 6, 7, 8}, []string{printed(5), printed(6), printed(7), printed(8)}},
		"with higher numbers":  {[]int{-1, 0, 1, 2, 3, 4, 5}, []string{printed(5)}},
		"cut":                  {[]int{1, 2}, []string{replaced}},
		"restored, short":      {[]int{1, 7}, []string{replaced, printed(7)}},
		"restored, and longer": {[]int{1, 5, 6, 7, 8}, []string{replaced, printed(5), printed(6), printed(7), printed(8)}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url, conn := natsServer(t, 4)
			tail := startTail(t, url, "grove.created.>", true)
			tail.expect("reading", printed(1), printed(2), printed(3), printed(4))
			if err := fill(t, conn).DeleteStream(t.Context(), "GROVE"); err != nil {
				t.Fatal(err)
			}
			fill(t, conn, test.zxids...)
			tail.expect(test.want...)
			fill(t, conn, 9)
			tail.expect(printed(9))
		})
	}
}

// The stream drops messages while the command has no consumer. It warns only if it has not read them.
func TestNatsTailSaysWhenUnreadMessagesAreDropped(t *testing.T) {
	for keep, want := range map[uint64][]string{
		2: {printed(3), printed(4), printed(5)},
		1: {printed(4), "gap: the stream has dropped its first 3 messages, some of them unread", printed(5)},
	} {
		t.Run(fmt.Sprint(keep), func(t *testing.T) {
			t.Parallel()
			url, conn := natsServer(t, 2)
			tail := startTail(t, url, "grove.>", true)
			tail.expect("reading", printed(1), printed(2))
			stream, err := fill(t, conn).Stream(t.Context(), "GROVE")
			if err == nil {
				err = stream.DeleteConsumer(t.Context(), <-stream.ConsumerNames(t.Context()).Name())
			}
			if fill(t, conn, 3, 4); err == nil {
				err = stream.Purge(t.Context(), jetstream.WithPurgeKeep(keep))
			}
			if err != nil {
				t.Fatal(err)
			}
			tail.expect(want[:2]...)
			fill(t, conn, 5)
			tail.expect(want[2])
		})
	}
}

func TestNatsTailWithoutFromReportsAGapBesideItsFilter(t *testing.T) {
	url, conn := natsServer(t, 0)
	tail := startTail(t, url, "grove.*.app.>", false)
	tail.expect("listening")
	if err := conn.PublishMsg(&nats.Msg{Subject: "grove.gap", Header: nats.Header{"Grove-Gap-From": {"5"}, "Grove-Gap-To": {"8"}}}); err != nil {
		t.Fatal(err)
	}
	tail.expect("gap: the changes after zxid 5 through 8 are missing")
}

// A user may use only one filter. The command says what it cannot notice, and works.
func TestNatsTailWithFewPermissions(t *testing.T) {
	url, conn := natsServer(t, 1, &natsserver.User{Username: "ben", Password: "other", Permissions: &natsserver.Permissions{
		Publish: &natsserver.SubjectPermission{
			Allow: []string{"$JS.API.STREAM.NAMES", "$JS.API.CONSUMER.CREATE.GROVE.*.grove.created.*", "$JS.API.CONSUMER.MSG.NEXT.>"},
		},
		Subscribe: &natsserver.SubjectPermission{Allow: []string{"_INBOX.>", "grove.created.*"}},
	}})
	url = strings.Replace(url, "://", "://ben:other@", 1)
	live, earlier := startTail(t, url, "grove.created.*", false), startTail(t, url, "grove.created.*", true)
	live.expect("NATS refuses a subscription to grove.gap", "listening")
	earlier.expect("NATS allows only a consumer", "reading", printed(1))
	fill(t, conn, 2)
	live.expect(printed(2))
	earlier.expect(printed(2))
}
