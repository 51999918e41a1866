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

	"github.com/grove-coordination/grove/core/state/feature"
)

// playRelease plays n2 with the release that has a feature level. From level 3 on it accepts greetings. From level 5 to
// level 7 it names level 5 in its reply.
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
			accepts := Reply{Kind: Done, Value: namingMark}
			if reply.Value >= 5 {
				accepts.Text = "5"
			}
			_, _ = conn.Write(appendReply(nil, accepts))
			if kind := byte(r.After); kind == kindRequest {
				_, _ = readRequest(conn)
			} else if got, _ := io.Copy(io.Discard, conn); got > 0 {
				t.Errorf("n2 has got %d bytes on a connection of kind %x", got, kind)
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

// n2 is too old. n1 sends it nothing, closes and refuses its connections, and logs that once. After an upgrade of n2 all is
// well.
func TestOlderReleaseIsRefusedUntilItIsUpgraded(t *testing.T) {
	for old := range uint64(feature.Floor - 1) {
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
				if _, reply := n.greet(t, "n2", "n1", kindRaft); !strings.Contains(reply.Text, "upgrade all members to "+feature.FloorRelease+" first") {
					t.Errorf("n2 gets the reply %+v", reply)
				}
				if n.logged("member=n2 error=\"its release is too old") != 1 {
					t.Errorf("log:\n%swant one line with the cause", &n.log)
				}
				level.Store(feature.Floor)
				wait(askOldAfter)
				if _, err := n1.port.AskMember(t.Context(), n2Member, Request{Kind: RequestStarted}, QuickReply); err != nil {
					t.Error(err)
				}
				n.connectAs(t, "n2", "n1", kindRaft)
			})
		})
	}
}

// A node that joins asks for the level in one of two forms. The port answers before it has started.
func TestPortTellsItsLevelBeforeItStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		n1, starting := n.startMember(t, "n1", Handlers{}).port, NewPort(n.Listen("n2"), nil, Handlers{}, n.logger)
		defer starting.Close()
		starting.AcceptEarly()
		for _, after := range []uint64{0, namingMark} {
			reply, err := n1.Ask(t.Context(), n2Member.Addr, Request{Kind: RequestLevel, After: after}, QuickReply)
			if err != nil || reply != (Reply{Kind: Done, Value: feature.Newest}) {
				t.Errorf("the reply is %+v: %v", reply, err)
			}
		}
	})
}
