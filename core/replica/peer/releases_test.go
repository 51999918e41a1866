package peer

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/core/internal/question"
)

// playRelease plays n2 with the release that has a feature level. From level 3 on it accepts greetings, and returns the
// text of a RequestAsk and the body of a request about frontends.
func (n *network) playRelease(t *testing.T, level *atomic.Uint64) {
	l := n.Listen("n2")
	t.Cleanup(l.Kill)
	serve := func(conn net.Conn) {
		defer conn.Close()
		if _, err := io.ReadFull(conn, make([]byte, 1)); err != nil {
			return
		}
		r, err := readRequest(conn)
		reply := Reply{Kind: Done, Value: level.Load()}
		switch {
		case err != nil:
		case !hasNames(r) && reply.Value == 1:
			reply = Reply{Kind: NotLeader}
		case hasNames(r) && reply.Value >= 3:
			_, _ = conn.Write(appendReply(nil, Reply{Kind: Done, Value: namingMark}))
			switch kind := byte(r.After); kind {
			case kindRequest:
				r, _ = readRequest(conn)
				reply.Text = r.Member.Addr
			case kindFrontends:
				_, _ = io.CopyN(conn, conn, 4)
				return
			default:
				if got, _ := io.Copy(io.Discard, conn); got > 0 {
					t.Errorf("n2 has got %d bytes on a connection of kind %x", got, kind)
				}
			}
		}
		_, _ = conn.Write(appendReply(nil, reply))
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go serve(conn)
		}
	}()
}

// A member of release 0.4.0 gets each question in its old form, or the asker gets an error.
func TestCallToThePreviousRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		var level atomic.Uint64
		level.Store(previousLevel)
		n.playRelease(t, &level)
		n1 := n.startMember(t, "n1", Handlers{}).port
		for name, want := range map[question.Name]string{question.Demands: "\x0Bhi", question.Frontends: "\x00\x02hi"} {
			if answer, err := n1.Call(t.Context(), n2Member, name, []byte("hi")); err != nil || string(answer) != want {
				t.Errorf("%s has arrived as %q, want %q: %v", name, answer, want, err)
			}
		}
		for name, size := range map[question.Name]int{question.Demands: 255, question.Frontends: 1 << 16, question.Clients: 1} {
			if _, err := n1.Call(t.Context(), n2Member, name, make([]byte, size)); !errors.Is(err, question.ErrTooLarge) {
				t.Errorf("%s with %d bytes: %v", name, size, err)
			}
		}
		if _, err := n1.Call(t.Context(), n2Member, "later", nil); !errors.Is(err, question.ErrUnknown) {
			t.Errorf("a new question: %v", err)
		}
	})
}

// n2 is too old. n1 sends it nothing, closes and refuses its connections, and logs that once. After an upgrade of n2 all is
// well.
func TestOlderReleaseIsRefusedUntilItIsUpgraded(t *testing.T) {
	for old := range uint64(3) {
		t.Run(fmt.Sprint("level ", old+1), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork(t)
				var level atomic.Uint64
				level.Store(old + 1)
				n.playRelease(t, &level)
				n1 := n.startMember(t, "n1", Handlers{})
				early := n.connectAs(t, "n2", "n1", kindRaft)
				for name, send := range senders {
					if err := send(t.Context(), n1, n2Member); !errors.Is(err, ErrOldRelease) {
						t.Errorf("%s: %v", name, err)
					}
				}
				if err := n1.port.CheckRelease(t.Context(), memberAt("", "n2")); !errors.Is(err, ErrOldRelease) {
					t.Errorf("without an id: %v", err)
				}
				wantClosed(t, early, 0)
				if _, reply := n.greet(t, "n2", "n1", kindRaft); !strings.Contains(reply.Text, "upgrade all members to 0.4.0 first") {
					t.Errorf("n2 gets the reply %+v", reply)
				}
				if n.logged("member=n2 error=\"it runs a release before 0.4.0") != 1 {
					t.Errorf("log:\n%swant one line with the cause", &n.log)
				}
				level.Store(previousLevel)
				wait(askOldAfter)
				if _, err := n1.port.Call(t.Context(), n2Member, question.Room, nil); err != nil {
					t.Error(err)
				}
				n.connectAs(t, "n2", "n1", kindRaft)
			})
		})
	}
}
