package peer

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/question"
)

func echo(_ context.Context, body []byte) ([]byte, error) { return body, nil }

// hang answers when the member stops.
func hang(ctx context.Context, _ []byte) ([]byte, error) {
	<-ctx.Done()
	return nil, nil
}

// connections returns how many connections a port has.
func (p *Port) connections() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.conns)
}

// withCalls runs a test in which n1 asks n2, which has the handlers.
func withCalls(t *testing.T, calls question.Handlers, test func(t *testing.T, n *network, n1, n2 *Port)) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		test(t, n, n.startMember(t, "n1", Handlers{}).port, n.startMember(t, "n2", Handlers{Calls: calls}).port)
	})
}

var n2Member = memberAt("n2", "n2")

// Bodies of any size arrive whole, all on one connection, which ends when it has been idle for a while.
func TestCallsShareAKeptConnection(t *testing.T) {
	withCalls(t, question.Handlers{"echo": echo}, func(t *testing.T, n *network, n1, n2 *Port) {
		for _, size := range []int{0, 255, 256, sendBuffer, sendBuffer + 1, 1 << 16, 1 << 20} {
			body := bytes.Repeat([]byte{byte(size), 1}, size)[:size]
			if answer, err := n1.Call(t.Context(), n2Member, "echo", body); err != nil || !bytes.Equal(answer, body) {
				t.Errorf("%d bytes come back as %d: %v", size, len(answer), err)
			}
			if settle(); n2.connections() != 1 {
				t.Fatalf("n2 has %d connections, want 1", n2.connections())
			}
		}
		if wait(idleCallTimeout + time.Second); n1.connections()+n2.connections() > 0 {
			t.Errorf("%d and %d connections stay open", n1.connections(), n2.connections())
		}
	})
}

// Members of this release send and expect these bytes, so they must never change.
func TestBytesOfACall(t *testing.T) {
	fail := func(context.Context, []byte) ([]byte, error) { return nil, errors.New("no") }
	withCalls(t, question.Handlers{"echo": echo, "fail": fail}, func(t *testing.T, n *network, _, _ *Port) {
		conn := n.connectAs(t, "n1", "n2", kindReports)
		mustWrite(t, conn, "\x03\x00\x00\x00\x00\x00\x00\x00\x00\x02n1"+"\x04echo\x02hi"+"\x04fail\x00"+"\x05later\x00")
		wantRead(t, conn, "\x01\x02hi"+"\x02\x02no"+"\x03\x00")
	})
}

// A name, body or answer beyond its limit is an error that names the limit, and a line in the log.
func TestCallBeyondALimitIsAnError(t *testing.T) {
	huge := make([]byte, question.MaxBody+1)
	calls := question.Handlers{"echo": echo, "huge": func(context.Context, []byte) ([]byte, error) { return huge, nil }}
	withCalls(t, calls, func(t *testing.T, n *network, n1, _ *Port) {
		if _, err := n1.Call(t.Context(), n2Member, "echo", huge); !errors.Is(err, question.ErrTooLarge) || n.logged("was not sent") != 1 {
			t.Errorf("a large body: %v, log:\n%s", err, &n.log)
		}
		if _, err := n1.Call(t.Context(), n2Member, "huge", nil); err == nil || !strings.Contains(err.Error(), "the limit is 268435456") {
			t.Errorf("a large answer: %v", err)
		}
		if _, err := n1.Call(t.Context(), n2Member, question.Name(strings.Repeat("n", 256)), nil); !errors.Is(err, question.ErrTooLarge) {
			t.Errorf("a long name: %v", err)
		}
		if _, err := n1.Call(t.Context(), n2Member, "later", nil); !errors.Is(err, question.ErrUnknown) {
			t.Errorf("an unknown name: %v", err)
		}
		request := Request{Kind: RequestMove, Member: cluster.Member{Addr: strings.Repeat("a", 256)}}
		if _, err := n1.AskMember(t.Context(), n2Member, request, QuickReply); err == nil || !strings.Contains(err.Error(), "has 256 bytes") {
			t.Errorf("a long request: %v", err)
		}
	})
}

// A handler that hangs delays no other call, and its caller gives up in time. Few of the streams are kept.
func TestSlowCallDelaysNoOther(t *testing.T) {
	withCalls(t, question.Handlers{"echo": echo, "hang": hang}, func(t *testing.T, n *network, n1, _ *Port) {
		start := time.Now()
		var calling sync.WaitGroup
		calling.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if _, err := n1.Call(ctx, n2Member, "hang", nil); !errors.Is(err, context.DeadlineExceeded) || since(start) != time.Second {
				t.Errorf("%v after %v", err, since(start))
			}
		})
		for range 3 * maxIdleCalls {
			calling.Go(func() {
				if _, err := n1.Call(t.Context(), n2Member, "echo", nil); err != nil || since(start) > 100*time.Millisecond {
					t.Errorf("%v after %v", err, since(start))
				}
			})
		}
		if wait(time.Second / 2); n1.connections() != 1+maxIdleCalls {
			t.Errorf("n1 has %d connections, want %d", n1.connections(), 1+maxIdleCalls)
		}
		calling.Wait()
	})
}

// A connection breaks after the handler has run. A repeatable question is then asked again, and any other one is not.
func TestOnlyARepeatableQuestionIsAskedAgain(t *testing.T) {
	for name, want := range map[question.Name]int{question.Room: 2, question.Frontends: 1} {
		var receiver *Port
		asked := 0
		breakOnce := func(context.Context, []byte) ([]byte, error) {
			if asked++; asked == 1 {
				receiver.closeConnectionsWith("n1")
			}
			return nil, nil
		}
		withCalls(t, question.Handlers{"echo": echo, name: breakOnce}, func(t *testing.T, _ *network, n1, n2 *Port) {
			receiver = n2
			if _, err := n1.Call(t.Context(), n2Member, "echo", nil); err != nil {
				t.Fatal(err)
			}
			if _, err := n1.Call(t.Context(), n2Member, name, nil); asked != want || (err == nil) != name.Repeatable() {
				t.Errorf("%s was asked %d times, want %d: %v", name, asked, want, err)
			}
		})
	}
}

// A kept connection carries no question once either end belongs to another cluster.
func TestKeptConnectionEndsWithTheCluster(t *testing.T) {
	for changed := range 2 {
		withCalls(t, question.Handlers{"echo": echo}, func(t *testing.T, _ *network, n1, n2 *Port) {
			if _, err := n1.Call(t.Context(), n2Member, "echo", nil); err != nil {
				t.Fatal(err)
			}
			[]*Port{n1, n2}[changed].SetCluster(thisCluster + 1)
			if _, err := n1.Call(t.Context(), n2Member, "echo", nil); err == nil || !strings.Contains(err.Error(), otherClusterText) {
				t.Errorf("error %v, want the refusal of another cluster", err)
			}
		})
	}
}

// A removed server keeps running, and a new one gets its id. The next question reaches the new one.
func TestKeptConnectionEndsWithTheAddress(t *testing.T) {
	withCalls(t, question.Handlers{"echo": echo}, func(t *testing.T, n *network, n1, _ *Port) {
		if _, err := n1.Call(t.Context(), n2Member, "echo", nil); err != nil {
			t.Fatal(err)
		}
		successor := NewTransport(n.start(t, "elsewhere", nil, Handlers{Calls: question.Handlers{"new": echo}}), "n2", "")
		defer successor.Close()
		if _, err := n1.Call(t.Context(), memberAt("n2", "elsewhere"), "new", nil); err != nil {
			t.Error(err)
		}
	})
}
