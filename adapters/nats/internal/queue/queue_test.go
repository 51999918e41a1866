package queue

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/nats-io/nats.go"
)

// One client fills the queue. Another's request takes the place of its newest one, and is served after one of its requests.
func TestAFloodDelaysAnotherClientByOneRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, release := New(3500, 1), make(chan struct{})
		defer q.Close()
		var served, refused []string
		send := func(client string, n int) {
			name := fmt.Sprint(client, n)
			q.Add(Request{
				Msg:    &nats.Msg{Reply: fmt.Sprintf("_INBOX.%s.%d", client, n), Data: make([]byte, 500)},
				Serve:  func() { <-release; served = append(served, name) },
				Refuse: func() { refused = append(refused, name) },
			})
			synctest.Wait()
		}
		for n := range 6 {
			send("flood", n)
		}
		send("other", 0)
		close(release)
		synctest.Wait()
		got := strings.Join(served, " ") + "; refused " + strings.Join(refused, " ")
		if want := "flood0 other0 flood1 flood2; refused flood4 flood5 flood3"; got != want || q.bytes != 0 || len(q.clients) != 0 {
			t.Errorf("served %s, want %s; %d bytes of %d clients are left", got, want, q.bytes, len(q.clients))
		}
	})
}

func TestClientsAreKnownByTheirInboxes(t *testing.T) {
	for reply, want := range map[string]string{
		"_INBOX.DNUfd5RlHNGXvWcvGzWxmq.Kq3x": "DNUfd5RlHNGXvWcvGzWxmq", "_INBOX.DNUfd5RlHNGXvWcvGzWxmq": "DNUfd5RlHNGX",
		"replies.ann.7": "replies.ann", "ann": "ann", "": "",
	} {
		if got := ClientOf(&nats.Msg{Reply: reply}); got != want {
			t.Errorf("%q: %q, want %q", reply, got, want)
		}
	}
}
