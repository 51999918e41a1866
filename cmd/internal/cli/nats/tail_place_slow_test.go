//go:build slow

package nats

import (
	"fmt"
	"strings"
	"testing"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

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
