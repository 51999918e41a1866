package peer

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/simnet"
)

// A request and a reply with a different value in every field, and the bytes that nodes of release 6535163 exchange for
// them. During a rolling upgrade both releases run in one cluster, so the bytes must never change.
var (
	addN4      = Request{Kind: RequestAdd, Cluster: thisCluster, After: 0x1112131415161718, Member: cluster.Member{ID: "n4", Addr: "10.0.0.4:2888"}}
	addN4Bytes = "\x02\x02" + "\x00\x00\x00\x00\x00\x00\x00\x07" + "\x11\x12\x13\x14\x15\x16\x17\x18" + "\x02n4" + "\x0d10.0.0.4:2888"

	askN1      = Reply{Kind: NotLeader, Value: 0x0102030405060708, Text: "10.0.0.1:2888"}
	askN1Bytes = "\x03" + "\x01\x02\x03\x04\x05\x06\x07\x08" + "\x0d10.0.0.1:2888"
)

// The test plays a node of release 6535163 that gets a request and replies.
func TestBytesOfTheAskingNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		p, other := n.start(t, "n1", nil, Handlers{}), n.Listen("n2")
		done := make(chan struct{})
		go func() {
			defer close(done)
			if reply, err := p.Ask(t.Context(), simnet.Addr("n2"), addN4, QuickReply); err != nil || reply != askN1 {
				t.Errorf("reply %+v, %v, want %+v", reply, err, askN1)
			}
		}()
		conn, err := other.Accept()
		if err != nil {
			t.Fatal(err)
		}
		wantRead(t, conn, "\xA3"+addN4Bytes)
		mustWrite(t, conn, askN1Bytes)
		<-done
		wantClosed(t, conn, 0)
	})
}

// The test plays a node of release 6535163 that sends a request.
func TestBytesOfTheAnsweringNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		n.start(t, "n1", nil, Handlers{Answer: func(_ context.Context, r Request) Reply {
			if r != addN4 {
				t.Errorf("request %+v, want %+v", r, addN4)
			}
			return askN1
		}})
		conn := n.connect(t, "n1")
		mustWrite(t, conn, "\xA3"+addN4Bytes)
		wantRead(t, conn, askN1Bytes)
		wantClosed(t, conn, 0)
	})
}

// Both releases must use the same numbers.
func TestNumbersOfRequestsAndReplies(t *testing.T) {
	for number, kind := range map[int]RequestKind{
		1: RequestJoin, 2: RequestAdd, 3: RequestPromote, 4: RequestRemove, 5: RequestProgress, 8: RequestIsMember,
		9: RequestRejoin, 10: RequestHasData, 11: RequestLevel,
	} {
		if int(kind) != number {
			t.Errorf("request number %d is now %d", number, kind)
		}
	}
	if Done != 1 || Refused != 2 || NotLeader != 3 {
		t.Errorf("Done, Refused and NotLeader are %d, %d and %d, want 1, 2 and 3", Done, Refused, NotLeader)
	}
}

// A refusal with a long reason shows that its end is missing, and ends between two characters.
func TestLongRefusalIsShortenedVisibly(t *testing.T) {
	reply, err := readReply(bytes.NewReader(appendReply(nil, Reply{Kind: Refused, Text: "a" + strings.Repeat("é", 200)})))
	if want := "a" + strings.Repeat("é", 125) + "…"; err != nil || reply.Text != want {
		t.Errorf("text %q, %v, want %q", reply.Text, err, want)
	}
}

// A node of another cluster asks. The handler decides about the answer, and the log names both clusters. A node that has no
// cluster yet is not mentioned.
func TestRequestOfAnotherClusterIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		p := n.start(t, "n1", nil, Handlers{Answer: func(context.Context, Request) Reply { return Reply{Kind: Refused} }})
		for _, id := range []cluster.ID{0, thisCluster, 8} {
			if reply, err := p.Ask(t.Context(), simnet.Addr("n1"), Request{Kind: RequestJoin, Cluster: id}, QuickReply); err != nil || reply.Kind != Refused {
				t.Errorf("cluster %v: reply %+v, %v, want that of the handler", id, reply, err)
			}
		}
		if n.logged("its_cluster=0000000000000008") != 1 || strings.Count(n.log.String(), "\n") != 1 {
			t.Errorf("log:\n%swant one line, about cluster 8", &n.log)
		}
	})
}

// A node asks at a wrong address, or with a wrong TLS setting. The error tells the operator what listens there, and comes at
// once, or after three seconds when the other end is silent.
func TestAskSaysWhatIsWrongAtTheOtherEnd(t *testing.T) {
	const noReply, hungUp, notGrove = "did not answer: is this the peer port of a Grove node?", "the same TLS setting?", "not a Grove node"
	nodeTLS := func(t *testing.T) *tls.Config { return mutualTLS(t, "n1.example", "n2.example") }
	noTLS := func(*testing.T) *tls.Config { return nil }
	slow := Handlers{Answer: func(ctx context.Context, _ Request) Reply { <-ctx.Done(); return Reply{Kind: Done} }}
	for name, c := range map[string]struct {
		tls   func(*testing.T) *tls.Config // of the node that asks
		other func(*testing.T, *network)   // starts what listens at the address
		want  string
		after time.Duration
	}{
		"nothing listens":         {noTLS, func(*testing.T, *network) {}, "no node has this name", 0},
		"silence":                 {noTLS, program(""), noReply, QuickReply},
		"silence, asked with TLS": {nodeTLS, program(""), noReply, QuickReply},
		"HTTP":                    {noTLS, program("HTTP/1.1 400 Bad Request\r\n\r\n"), notGrove, 0},
		"HTTP, asked with TLS":    {nodeTLS, program("HTTP/1.1 400 Bad Request\r\n\r\n"), "does not look like a TLS handshake", 0},
		"half of a reply":         {noTLS, program("\x01\x00"), hungUp, 0},
		"node without TLS":        {nodeTLS, func(t *testing.T, n *network) { n.start(t, "n2.example", nil, slow) }, hungUp, 0},
		"node with TLS":           {noTLS, func(t *testing.T, n *network) { n.start(t, "n2.example", nodeTLS(t), slow) }, hungUp, 0},
		"slow node":               {noTLS, func(t *testing.T, n *network) { n.start(t, "n2.example", nil, slow) }, noReply, QuickReply},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork(t)
				p := n.start(t, "n1.example", c.tls(t), Handlers{})
				c.other(t, n)
				start := time.Now()
				reply, err := p.Ask(t.Context(), simnet.Addr("n2.example"), addN4, QuickReply)
				if err == nil || !strings.Contains(err.Error(), c.want) || since(start) != c.after {
					t.Errorf("reply %+v, %v after %v, want an error with %q after %v", reply, err, since(start), c.want, c.after)
				}
			})
		})
	}
}

// program starts a program that is no node. It reads for a millisecond, says something, and closes the connection; or it
// reads and says nothing.
func program(says string) func(*testing.T, *network) {
	return func(t *testing.T, n *network) {
		l := n.Listen("n2.example")
		go func() {
			conn, err := l.Accept()
			if err != nil {
				t.Error(err)
				return
			}
			defer conn.Close()
			if says == "" {
				_, _ = io.Copy(io.Discard, conn)
				return
			}
			_ = conn.SetReadDeadline(time.Now().Add(time.Millisecond))
			_, _ = io.Copy(io.Discard, conn)
			_, _ = io.WriteString(conn, says)
		}()
	}
}

// The leader uses all of the ten seconds that it has for a request. The other node still gets the reply.
func TestLateReplyArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, start := newNetwork(t), time.Now()
		p := n.start(t, "n1", nil, Handlers{Answer: func(ctx context.Context, _ Request) Reply { <-ctx.Done(); return askN1 }})
		reply, err := p.Ask(t.Context(), simnet.Addr("n1"), addN4, LeaderReply)
		if err != nil || reply != askN1 || since(start) != answerTimeout {
			t.Errorf("reply %+v, %v after %v, want %+v after %v", reply, err, since(start), askN1, answerTimeout)
		}
	})
}

// On a real network the other end may close the connection before the node has written its request. The kernel reports that
// in several ways, and each gets the explanation.
func TestEveryKindOfHangUpIsExplained(t *testing.T) {
	for _, err := range []error{
		io.EOF, io.ErrUnexpectedEOF,
		&net.OpError{Op: "read", Err: os.NewSyscallError("read", syscall.ECONNRESET)},
		&net.OpError{Op: "write", Err: os.NewSyscallError("write", syscall.EPIPE)},
	} {
		if got := explainHangUp(err); !errors.Is(got, errHungUp) || !errors.Is(got, err) {
			t.Errorf("%v became %v, want the explanation too", err, got)
		}
	}
	if got := explainHangUp(errTest); got != errTest {
		t.Errorf("%v became %v", errTest, got)
	}
}

// A node waits for the reply of a slow node, or for a connection, when the caller gives up, or the port is closed. The
// request ends at once.
func TestRequestEndsWithTheCallerOrThePort(t *testing.T) {
	for name, connects := range map[string]bool{"waiting for the reply": true, "connecting": false} {
		for _, closePort := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, port closed: %v", name, closePort), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					n, start := newNetwork(t), time.Now()
					if n.Listen("n2.example"); connects {
						program("")(t, n)
					}
					p := n.start(t, "n1", nil, Handlers{})
					ctx, cancel := context.WithCancel(t.Context())
					time.AfterFunc(time.Second, func() {
						if !closePort {
							cancel()
						} else if err := p.Close(); err != nil {
							t.Error(err)
						}
					})
					reply, err := p.Ask(ctx, simnet.Addr("n2.example"), addN4, QuickReply)
					if err == nil || since(start) != time.Second {
						t.Errorf("reply %+v, %v after %v, want an error after 1s", reply, err, since(start))
					}
				})
			})
		}
	}
}

// FuzzRequest reads arbitrary bytes as a request and as a reply. A message that can be read is the same after it was written
// and read again.
func FuzzRequest(f *testing.F) {
	f.Add([]byte(addN4Bytes))
	f.Add([]byte(askN1Bytes))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, data []byte) {
		if r, err := readRequest(bytes.NewReader(data)); err == nil {
			again, err := readRequest(bytes.NewReader(appendRequest(nil, r)))
			if err != nil || again != r {
				t.Errorf("request %+v became %+v, %v", r, again, err)
			}
		}
		if r, err := readReply(bytes.NewReader(data)); err == nil {
			again, err := readReply(bytes.NewReader(appendReply(nil, r)))
			if err != nil || again != r {
				t.Errorf("reply %+v became %+v, %v", r, again, err)
			}
		}
	})
}
