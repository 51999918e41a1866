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

// While the first write hangs, a second one from another inbox waits if the same connection may depend on their order.
func TestWritesKeepTheirOrder(t *testing.T) {
	const ann, bob = "_INBOX.ann.1", "_INBOX.bob.1"
	deep, long := strings.Repeat("/a", 20), "/a/"+strings.Repeat("x", 300)
	for _, test := range []struct {
		inbox1, path1, inbox2, path2 string
		waits                        bool
	}{
		{ann, "/a", bob, "/a", true}, {ann, "/a", bob, "/a/b/c", true}, {ann, "/a/b/c", bob, "/a", true},
		{ann, deep, bob, deep + "/b", true}, {ann, long, bob, long, true},
		{"", "/a", bob, "/b", true}, {ann, "/a", "", "/b", true}, {"_INBOX.one", "/a", "_INBOX.two", "/b", true},
		{ann, "/a/b", bob, "/a/bc", false}, {"", "/a", bob, "", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			q, release, served := New(1<<20, 2), make(chan struct{}), make(chan struct{}, 1)
			defer q.Close()
			q.Add(Request{Msg: &nats.Msg{Reply: test.inbox1}, Scope: func() string { return test.path1 }, Serve: func() { <-release }})
			q.Add(Request{Msg: &nats.Msg{Reply: test.inbox2}, Scope: func() string { return test.path2 }, Serve: func() { served <- struct{}{} }})
			if synctest.Wait(); (len(served) == 0) != test.waits {
				t.Errorf("%+v does not hold", test)
			}
			close(release)
			if synctest.Wait(); len(served) != 1 || len(q.order.lines) != 0 || len(q.clients) != 0 {
				t.Errorf("%+v: %d lines and %d clients are left", test, len(q.order.lines), len(q.clients))
			}
		})
	}
}

// The queue refuses a write for which another waits. That one still waits for the write before both.
func TestARefusedWriteLeavesTheOrderIntact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, release, log := New(3000, 4), make(chan struct{}), make(chan string, 4)
		defer q.Close()
		for _, name := range []string{"first", "large", "third", "fourth"} {
			m := &nats.Msg{Reply: "_INBOX." + name + ".1"}
			if name == "large" {
				m.Data = make([]byte, 1500)
			}
			q.Add(Request{Msg: m, Scope: func() string { return "/a" }, Refuse: func() { log <- "no " + name }, Serve: func() {
				if name == "first" {
					<-release
				}
				log <- name
			}})
			synctest.Wait()
		}
		close(release)
		synctest.Wait()
		if got := strings.Join([]string{<-log, <-log, <-log, <-log}, ", "); got != "no large, first, third, fourth" || len(q.clients) != 0 {
			t.Errorf("%s; %d clients are left", got, len(q.clients))
		}
	})
}
