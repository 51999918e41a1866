package learner

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/adapters/zookeeper/zkdata"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// notes are Events that write down what they are told.
type notes struct {
	list []string
	end  string // after this note the connection ends
}

var errEnough = errors.New("enough")

func (n *notes) note(format string, args ...any) error {
	text := fmt.Sprintf(format, args...)
	n.list = append(n.list, text)
	if text == n.end {
		return errEnough
	}
	return nil
}

func (n *notes) Leader(_ string, zxid int64) error { return n.note("leader %#x", zxid) }
func (n *notes) Begin(zxid int64) error            { return n.note("begin %#x", zxid) }
func (n *notes) Session(s zkdata.Session) error    { return n.note("session %#x", s.ID) }
func (n *notes) Node(node *zkdata.Node) error      { return n.note("node %s %q", node.Path, node.Data) }
func (n *notes) Txn(t *zkdata.Txn) error           { return n.note("txn %#x %s", t.Zxid, t.Path) }
func (n *notes) Voters(voters []string) error      { return n.note("voters %s", voters) }
func (n *notes) Ready() error                      { return n.note("ready") }
func (n *notes) Newest(zxid int64)                 { _ = n.note("newest %#x", zxid) }
func (n *notes) Stopped() error                    { return n.note("stopped") }
func (n *notes) Idle() error {
	if n.end == "idle" && slices.Contains(n.list, "ready") {
		return errEnough
	}
	return nil
}

// loopback is the network of a test. It resolves no name.
type loopback struct{ simtest.Network }

func (loopback) LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error) {
	return new(machines).LookupNetIP(ctx, network, host)
}

func loopbackOf(t *testing.T) network { return loopback{simtest.NetworkOf(t)} }

func ensembleOf(t *testing.T) *Ensemble { return &Ensemble{fakeNetwork: loopbackOf(t)} }

// lead plays the leader of an ensemble, on one connection after the other, and returns its address.
func lead(t *testing.T, connections ...func(*peer)) string {
	t.Helper()
	l := simtest.Listen(t)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for _, play := range connections {
			socket, err := l.Accept()
			if err != nil {
				return
			}
			play(&peer{t, newWire(socket, time.Minute)})
			socket.Close()
		}
	}()
	t.Cleanup(func() {
		l.Close()
		<-done
	})
	return l.Addr().String()
}

// peer is the leader on one connection.
type peer struct {
	t *testing.T
	*wire
}

func (p *peer) expect(kind int32, zxid int64) packet {
	p.t.Helper()
	got, err := p.receive()
	if err != nil || got.kind != kind || got.zxid != zxid {
		p.t.Errorf("received %+v, %v instead of type %d, zxid %#x", got, err, kind, zxid)
	}
	return got
}

func (p *peer) say(packets ...packet) {
	for _, one := range packets {
		_ = p.send(one) // the other side may have had enough
	}
}

const epoch = 7 << 32

// greet does the first part of the protocol, in which the observer says what it has.
func (p *peer) greet(has int64) {
	p.t.Helper()
	p.expect(typeObserverInfo, 0)
	p.say(packet{kind: typeLeaderInfo, zxid: epoch, data: []byte{0, 1, 0, 0}})
	if ack := p.expect(typeAckEpoch, has); !bytes.Equal(ack.data, []byte{255, 255, 255, 255}) {
		p.t.Errorf("the observer acknowledges an epoch: %x", ack.data)
	}
}

func create(zxid int64, path string) []byte {
	b, err := zkdata.AppendTxn(nil, &zkdata.Txn{Zxid: zxid, Op: zkdata.Op{Type: sdk.OpCreate, Path: path, ACL: sdk.OpenACL()}})
	if err != nil {
		panic(err)
	}
	return b
}

func copyOf(t *testing.T) []byte {
	t.Helper()
	var tree bytes.Buffer
	out := bufio.NewWriter(&tree)
	w, err := zkdata.NewTreeWriter(out, []zkdata.Session{{ID: 5, Timeout: 4000}}, [][]sdk.ACL{sdk.OpenACL()})
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(w.Node(&zkdata.Node{Path: "/", Data: []byte{}, ACL: sdk.OpenACL()}), w.Node(&zkdata.Node{Path: "/a", Data: []byte("x"), ACL: sdk.OpenACL()}), w.Close(), out.Flush())
	if err != nil {
		t.Fatal(err)
	}
	return append(tree.Bytes(), "\x00\x00\x00\x0aBenWasHere"...)
}

func TestObserve(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		tree := copyOf(t)
		server := lead(t, func(p *peer) {
			p.greet(0)
			p.say(packet{kind: typeSnap, zxid: epoch + 3})
			_, _ = p.socket.Write(tree)
			p.say(
				packet{kind: typeProposal, zxid: epoch + 4, data: create(epoch+4, "/b")},
				packet{kind: typeCommit, zxid: epoch + 4},
				packet{kind: typeProposal, zxid: epoch + 5, data: create(epoch+5, "/without-majority")},
				packet{kind: typeNewLeader, zxid: epoch, data: []byte("server.1=zk1:2888:3888:participant;0.0.0.0:2181\nversion=0")},
				packet{kind: typePing, zxid: epoch + 5},
			)
			p.expect(typeAck, epoch)
			p.expect(typePing, epoch+5)
			p.say(packet{kind: typeInform, zxid: epoch + 5, data: create(epoch+5, "/c")}, packet{kind: typeUpToDate, zxid: -1})
			p.expect(typeAck, epoch)
		})
		n := notes{end: "idle"}
		err := ensembleOf(t).Observe(t.Context(), []string{closed(t), server}, 0, &n)
		want := []string{
			"leader 0x700000000", "begin 0x700000003", "session 0x5", `node / ""`, `node /a "x"`, "txn 0x700000004 /b",
			"voters [zk1:3888]", "newest 0x700000005", "txn 0x700000005 /c", "ready",
		}
		if !errors.Is(err, errEnough) || !slices.Equal(n.list, want) {
			t.Errorf("%v\n%q", err, n.list)
		}
	})
}

// closed is an address at which nobody listens.
func closed(t *testing.T) string {
	t.Helper()
	l := simtest.Listen(t)
	defer l.Close()
	return l.Addr().String()
}

// An observer that has more than the ensemble copies everything again.
func TestTruncate(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		server := lead(t, func(p *peer) {
			p.greet(epoch + 9)
			p.say(packet{kind: typeTrunc, zxid: epoch + 8})
		}, func(p *peer) {
			p.greet(0)
			p.say(packet{kind: typeDiff, zxid: epoch + 8})
		})
		n := notes{end: "begin 0x0"}
		if err := ensembleOf(t).Observe(t.Context(), []string{server}, epoch+9, &n); !errors.Is(err, errEnough) {
			t.Errorf("%v\n%q", err, n.list)
		}
	})
}

// The leader would not notice that these observers have more than it has, so they ask for everything.
func TestZxidThatTheLeaderCannotCheck(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		for _, has := range []int64{epoch + 1<<32 + 5, epoch - 1<<32} {
			server := lead(t, func(p *peer) {
				p.greet(0)
				p.say(packet{kind: typeDiff})
			})
			n := notes{end: "begin 0x0"}
			if err := ensembleOf(t).Observe(t.Context(), []string{server}, has, &n); !errors.Is(err, errEnough) {
				t.Errorf("%#x: %v\n%q", has, err, n.list)
			}
		}
	})
}

func TestObserveRefuses(t *testing.T) {
	for name, test := range map[string]struct {
		play func(*peer)
		want string
	}{
		"nobody leads":     {func(p *peer) { p.expect(typeObserverInfo, 0) }, "no server of the ensemble leads it"},
		"another protocol": {func(p *peer) { _, _ = io.WriteString(p.socket, "HTTP/1.1 400 Bad Request\r\n\r\n") }, "no quorum port of ZooKeeper"},
		"a copy that ends": {func(p *peer) { p.greet(0); p.say(packet{kind: typeSnap}); _, _ = p.socket.Write(make([]byte, 6)) }, "ends too early"},
		"a damaged copy": {func(p *peer) {
			p.greet(0)
			p.say(packet{kind: typeSnap})
			_, _ = p.socket.Write(append(make([]byte, 11), bytes.Repeat([]byte{1}, 99)...))
		}, "does not begin with /"},
		"a damaged txn":     {func(p *peer) { p.greet(0); p.say(packet{kind: typeDiff}, packet{kind: typeInform, data: []byte{1}}) }, "less than its header"},
		"an unknown commit": {func(p *peer) { p.greet(0); p.say(packet{kind: typeDiff}, packet{kind: typeCommit, zxid: 5}) }, "has not proposed"},
	} {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				err := ensembleOf(t).Observe(t.Context(), []string{lead(t, test.play)}, 0, new(notes))
				if err == nil || !strings.Contains(err.Error(), test.want) {
					t.Errorf("%v", err)
				}
			})
		})
	}
}

// A leader that sends nothing any more is given up.
func TestSilence(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		quiet, enough := context.WithCancel(t.Context())
		defer enough()
		server := lead(t, func(p *peer) {
			p.greet(epoch)
			p.say(packet{kind: typeDiff, zxid: epoch})
			<-quiet.Done()
		})
		e := Ensemble{fakeNetwork: loopbackOf(t), Silence: 2 * time.Second} // also limits the greeting
		if err := e.Observe(t.Context(), []string{server}, epoch, new(notes)); err == nil || !strings.Contains(err.Error(), "timeout") {
			t.Errorf("%v", err)
		}
	})
}

func TestLeader(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		e, gone, proxy := ensembleOf(t), closed(t), lead(t, func(*peer) {})
		if leader, err := e.Leader(t.Context(), []string{gone, proxy}); leader != "" || err != nil {
			t.Errorf("%q leads stopped servers: %v", leader, err)
		}
		other := func() string {
			return lead(t, func(p *peer) { _, _ = io.WriteString(p.socket, "HTTP/1.1 400 Bad Request\r\n\r\n") })
		}
		if leader, err := e.Leader(t.Context(), []string{other(), gone}); leader != "" || err == nil {
			t.Errorf("a server that cannot be understood does not lead: %q", leader)
		}
		leads := lead(t, func(p *peer) {
			p.expect(typeObserverInfo, 0)
			p.say(packet{kind: typeLeaderInfo, zxid: epoch, data: []byte{0, 1, 0, 0}})
		})
		if leader, err := e.Leader(t.Context(), []string{gone, other(), leads}); leader != leads || err != nil {
			t.Errorf("%q leads, and not %s: %v", leader, leads, err)
		}
	})
}

func TestServers(t *testing.T) {
	if list, err := Servers("zk1:2888, [::1]:2888"); err != nil || len(list) != 2 {
		t.Errorf("%q, %v", list, err)
	}
	for _, bad := range []string{"", "zk1", ":2888", "zk1:", "zk1:2888,"} {
		if _, err := Servers(bad); err == nil {
			t.Errorf("%q was taken", bad)
		}
	}
}

func TestVoters(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		got := Quorum{voters: votersIn("server.1=zk1:2888:3888:participant;0.0.0.0:2181\nserver.2=[::1]:2888:3888\nserver.3=zk3:2888:3888:observer\n" +
			"server.4=a:2888:3888|b:2888:3888\nserver.5=broken\nversion=100000000")}.electionAddresses()
		if want := []string{"zk1:3888", "[::1]:3888", "a:3888"}; !slices.Equal(got, want) {
			t.Errorf("%q", got)
		}
		runs := lead(t, func(*peer) {})
		if running, err := ensembleOf(t).Running(t.Context(), []string{closed(t), runs, closed(t)}); running != 1 || err != nil {
			t.Errorf("%d servers run: %v", running, err)
		}
	})
}

// A server that accepts connections and never answers does not hold up a node that is being closed.
func TestSilentServer(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		l := simtest.Listen(t)
		e := &Ensemble{fakeNetwork: loopbackOf(t), Login: func() (sasl.User, error) { return sasl.User{Name: "grove", Password: "x"}, nil }}
		for name, ask := range map[string]func(context.Context, *Ensemble) error{
			"observe": func(ctx context.Context, e *Ensemble) error {
				return e.Observe(ctx, []string{l.Addr().String()}, 0, new(notes))
			},
			"leader": func(ctx context.Context, e *Ensemble) error {
				_, err := e.Leader(ctx, []string{l.Addr().String()})
				return err
			},
			"leader without login": func(ctx context.Context, _ *Ensemble) error {
				_, err := ensembleOf(t).Leader(ctx, []string{l.Addr().String()})
				return err
			},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			defer cancel()
			begin := time.Now()
			if err := ask(ctx, e); err == nil || time.Since(begin) > probeTime/2 {
				t.Errorf("%s: %v after %v", name, err, time.Since(begin))
			}
		}
	})
}
