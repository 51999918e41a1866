package nats_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/adapters/nats/internal/testhook"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/mirror/natsmirror"
)

// subscriberProcess is a call of natsmirror.Subscribe with the name printer. It runs until its test ends.
type subscriberProcess struct {
	t      *testing.T
	events chan string     // "gap", or the data of a change, followed by xN at its Nth delivery
	ended  context.Context // its cause is the error of Subscribe
	stop   context.CancelFunc
}

// startSubscriber starts a process. Its handler calls work after it has noted a change, unless work is nil.
func startSubscriber(
	t *testing.T, conn *client.Conn, root string, options natsmirror.Options, work func(natsmirror.StreamChange) error,
) *subscriberProcess {
	ctx, stop := context.WithCancel(t.Context())
	ended, end := context.WithCancelCause(context.Background())
	p := &subscriberProcess{t: t, events: make(chan string, 10_000), ended: ended, stop: stop}
	options.OnGap = func() error {
		p.events <- "gap"
		return nil
	}
	go func() {
		end(natsmirror.Subscribe(ctx, conn, "printer", []string{root}, options, func(changes []natsmirror.StreamChange) error {
			for _, change := range changes {
				p.events <- strings.TrimSuffix(fmt.Sprintf("%sx%d", change.Data, change.Deliveries), "x1")
				if work == nil {
					continue
				}
				if err := work(change); err != nil {
					return err
				}
			}
			return nil
		}))
	}()
	t.Cleanup(func() { <-ended.Done() })
	return p
}

// after lets some time pass, and returns the new events.
func (p *subscriberProcess) after(d time.Duration) (events []string) {
	time.Sleep(d)
	for len(p.events) > 0 {
		events = append(events, <-p.events)
	}
	return events
}

func (p *subscriberProcess) gets(within time.Duration, want string) {
	p.t.Helper()
	if got := strings.Join(p.after(within), " "); got != want {
		p.t.Fatalf("got %q, want %q; the subscriber's error is %v", got, want, context.Cause(p.ended))
	}
}

// writeNumbers writes the numbers from 1 to count in one transaction, each to a node below a root.
func (o *teams) writeNumbers(root string, count int) {
	ops := make([]sdk.Op, count)
	for i := range ops {
		ops[i] = sdk.Op{Kind: sdk.OpPut, Path: fmt.Sprint(root, "/", i+1), Data: fmt.Append(nil, i+1), ACL: sdk.OpenACL()}
	}
	o.super.do(sdk.Op{Kind: sdk.OpMulti, Ops: ops})
}

// cable is the socket of a client. It can hold back what the client writes, so that the process seems to have stalled.
type cable struct {
	net.Conn
	mu      sync.Mutex
	holding bool
	held    []byte
}

func (c *cable) Dial(network, address string) (net.Conn, error) {
	conn, err := testhook.Dialer.Dial(network, address)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Conn = conn
	return c, nil
}

func (c *cable) Write(data []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.holding {
		c.held = append(c.held, data...)
		return len(data), nil
	}
	return c.Conn.Write(data)
}

func (c *cable) hold(on bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.holding = on
	if len(c.held) > 0 {
		_, _ = c.Conn.Write(c.held) // the test notices a lost request
	}
	c.held = nil
}

func TestIdleSubscriberAsksThreeTimesAMinute(t *testing.T) {
	for name, options := range map[string]natsmirror.Options{"single": {}, "batch": {Batch: 10}, "pool": {Pool: true}} {
		for _, login := range []string{"ann", "cat"} { // with and without an account
			natstest.Subtest(t, name+" "+login, func(t *testing.T) {
				o := openTeams(t, map[string]any{"users": []string{"cat:" + password}})
				conn := o.connect(login)
				p := startSubscriber(t, conn, "/open", options, nil)
				p.gets(5*time.Second, "gap")

				before := conn.Stats().OutMsgs
				p.gets(time.Minute, "")
				if sent := conn.Stats().OutMsgs - before; sent > 3 {
					t.Errorf("it has sent %d requests in a minute", sent)
				}
				for i := range 3 {
					o.write("/open", fmt.Sprint(i))
				}
				p.gets(time.Second, "0 1 2")
			})
		}
	}
}

func TestSubscriberGetsAFailedChangeAgainAtOnce(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.write("/red/in", "0")
		o.writeNumbers("/red/in", 5)
		failure := errors.New("the handler fails")
		for _, want := range []string{"gap 0 1 2 3", "3x2", "3x3", "3x4"} {
			p := startSubscriber(t, o.connect("ann"), "/red/in", natsmirror.Options{}, func(c natsmirror.StreamChange) error {
				return map[string]error{"3": failure}[string(c.Data)]
			})
			p.gets(time.Second, want)
			if err := context.Cause(p.ended); err != failure {
				t.Fatalf("the subscriber has ended with %v", err)
			}
		}
		startSubscriber(t, o.connect("ann"), "/red/in", natsmirror.Options{}, nil).gets(time.Second, "3x5 4 5")
	})
}

func TestStoppedSubscriberHasAcknowledgedItsChanges(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		conn := o.connect("ann")
		var first *subscriberProcess
		first = startSubscriber(t, conn, "/red/a", natsmirror.Options{}, func(natsmirror.StreamChange) error {
			first.stop()
			return nil
		})
		first.gets(time.Second, "gap")
		o.write("/red/a", "1")
		first.gets(time.Second, "1")
		o.write("/red/a", "2")
		second := startSubscriber(t, conn, "/red/a", natsmirror.Options{}, nil)
		second.gets(time.Second, "2")

		second.stop() // while its request waits
		second.gets(time.Second, "")
		o.write("/red/a", "3")
		second.gets(time.Second, "")
		startSubscriber(t, conn, "/red/a", natsmirror.Options{}, nil).gets(time.Second, "3")
	})
}

func TestSlowHandlerKeepsItsChange(t *testing.T) {
	for _, pool := range []bool{false, true} {
		natstest.Run(t, func(t *testing.T) {
			o := openTeams(t, nil)
			o.write("/red/a", "1")
			slow := startSubscriber(t, o.connect("ann"), "/red/a", natsmirror.Options{Pool: pool}, func(natsmirror.StreamChange) error {
				time.Sleep(time.Minute)
				return nil
			})
			slow.gets(time.Second, "gap 1")
			startSubscriber(t, o.connect("ann"), "/red/a", natsmirror.Options{Pool: pool}, nil).gets(2*time.Minute, "")
			slow.gets(0, "")
		})
	}
}

func TestStalledSubscriberDropsItsPrefetchedChanges(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.write("/red/in", "0")
		o.writeNumbers("/red/in", 3)
		socket := new(cable)
		conn := o.connect("ann", client.SetCustomDialer(socket))
		stalled := startSubscriber(t, conn, "/red/in", natsmirror.Options{}, func(c natsmirror.StreamChange) error {
			if string(c.Data) == "1" {
				socket.hold(true)
				time.Sleep(8 * time.Second)
			}
			return nil
		})
		stalled.gets(time.Second, "gap 0 1")
		other := startSubscriber(t, o.connect("ann"), "/red/in", natsmirror.Options{}, nil)
		other.gets(6*time.Second, "0x2 1x2 2x2 3x2")
		stalled.gets(3*time.Second, "")
		socket.hold(false)
		stalled.gets(5*time.Second, "gap")
	})
}

func TestSubscriberAsksAgainAfterAReconnect(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		socket := new(cable)
		conn := connect(t, o.url, client.UserInfo("ann", password), client.SetCustomDialer(socket),
			client.ReconnectWait(time.Millisecond), client.ReconnectJitter(0, 0))
		p := startSubscriber(t, conn, "/red/a", natsmirror.Options{}, nil)
		p.gets(time.Second, "gap")
		socket.hold(true) // the request after the next change gets lost
		o.write("/red/a", "1")
		p.gets(500*time.Millisecond, "1")
		o.write("/red/a", "2")
		_ = socket.Close() // it is open
		socket.hold(false)
		p.gets(500*time.Millisecond, "2")
	})
}

func TestSubscriberLeavesAMemberThatHangs(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		socket := new(cable)
		left := make(chan bool, 10)
		conn := connect(t, o.url, client.UserInfo("ann", password), client.SetCustomDialer(socket),
			client.DisconnectErrHandler(func(*client.Conn, error) {
				socket.hold(false)
				left <- true
			}))
		p := startSubscriber(t, conn, "/red/a", natsmirror.Options{}, nil)
		p.gets(21*time.Second, "gap") // its second long wait has begun
		if len(left) > 0 {
			t.Fatal("it has left a member that answers")
		}
		socket.hold(true)
		p.gets(7*time.Second, "")
		if len(left) == 0 {
			t.Error("it stays with the member")
		}
	})
}

// A request has about as many changes as the handler finishes in 200 ms.
func TestSubscriberPrefetchesByTheSpeedOfItsHandler(t *testing.T) {
	for _, c := range []struct {
		options     natsmirror.Options
		work        time.Duration
		least, most uint64 // requests for 600 changes
	}{
		{natsmirror.Options{}, 0, 1, 10},
		{natsmirror.Options{}, 10 * time.Millisecond, 30, 40},
		{natsmirror.Options{}, 300 * time.Millisecond, 595, 620}, // the page after the gap has four changes
		{natsmirror.Options{Pool: true}, 0, 600, 620},
		{natsmirror.Options{Batch: 10}, 0, 60, 70},
	} {
		natstest.Run(t, func(t *testing.T) {
			o := openTeams(t, nil)
			o.write("/red/in", "0")
			o.writeNumbers("/red/in", 599)
			conn := o.connect("ann")
			var sent atomic.Uint64
			p := startSubscriber(t, conn, "/red/in", c.options, func(natsmirror.StreamChange) error {
				sent.Store(conn.Stats().OutMsgs)
				time.Sleep(c.work)
				return nil
			})
			got := p.after(5 * time.Minute)
			requests := sent.Load()
			if len(got) != 601 || got[600] != "599" || requests < c.least || requests > c.most {
				t.Errorf("%+v: %d events after %d requests", c, len(got), requests)
			}
		})
	}
}

func TestSubscriberGivesWayToOtherPaths(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		old := startSubscriber(t, o.connect("ann"), "/red/a", natsmirror.Options{}, nil)
		old.gets(time.Second, "gap")
		var last atomic.Value
		current := startSubscriber(t, o.connect("ann"), "/red/1 + 1", natsmirror.Options{}, func(c natsmirror.StreamChange) error {
			last.Store(c.Path)
			return nil
		})
		current.gets(time.Second, "gap")
		o.write("/red/1 + 1", "\xff")
		current.gets(time.Second, "\xff")
		path := last.Load()
		if err := context.Cause(old.ended); !errors.Is(err, sdk.CodeBadArguments) || path != "/red/1 + 1" {
			t.Errorf("the earlier process has the error %v, and the later one the path %q", err, path)
		}
	})
}

func TestSubscriberOfAnExternalServerNamesItsService(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node := openNode(t, feed.Limits{})
		w := openWriter(t, node)
		w.create("/app", "1")
		conn := serving(t, node, startServer(t, nil), map[string]any{"service": "events"})
		p := startSubscriber(t, conn, "/app", natsmirror.Options{Service: "events", Stream: "OTHER", Subject: "other"}, nil)
		p.gets(time.Minute, "gap 1")
		w.create("/app/a", "2")
		p.gets(time.Second, "2")
	})
}

func TestSubscriberGetsTheNotesOfTheChangesThatItMayRead(t *testing.T) {
	for _, login := range []string{"ann", "cat"} { // with and without an account
		natstest.Subtest(t, login, func(t *testing.T) {
			o := openTeams(t, map[string]any{"users": []string{"cat:" + password}})
			notes := make(chan sdk.Note, 100)
			p := startSubscriber(t, o.connect(login), "/open/noted", natsmirror.Options{}, func(change natsmirror.StreamChange) error {
				if change.Note != (sdk.Note{}) {
					notes <- change.Note
				}
				return nil
			})
			p.gets(5*time.Second, "gap")

			want := sdk.Note{Message: `<why> "茶"`, Marker: sdk.MarkRevert, Reverts: 1<<60 + 1, BackTo: 7}
			closed := []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: sdk.SchemeSASL, ID: "nobody"}}}
			o.super.do(sdk.Op{Kind: sdk.OpPut, Path: "/open/noted", ACL: sdk.OpenACL(), Note: &want})
			o.super.do(sdk.Op{Kind: sdk.OpCreate, Path: "/open/noted/closed", ACL: closed, Note: &sdk.Note{Message: "secret"}})
			o.super.do(sdk.Op{Kind: sdk.OpDelete, Path: "/open/noted/closed", Version: sdk.AnyVersion, Note: &sdk.Note{Message: "secret"}})
			p.after(5 * time.Second)
			if len(notes) != 1 {
				t.Fatalf("the subscriber has got %d notes", len(notes))
			}
			if got := <-notes; got != want {
				t.Errorf("the note is %+v", got)
			}
		})
	}
}
