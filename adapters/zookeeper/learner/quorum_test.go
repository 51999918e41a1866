package learner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/zkdata"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// machines is a network in which the name zkN has the address 10.0.0.N. The state of machine N is letter N of a text:
//
//	r  its server runs            R  the same, and its name does not resolve
//	s  its server has stopped     S  the same, and its name does not resolve
//	g  the machine is gone        G  the same, and its name does not resolve
type machines struct {
	mu     sync.Mutex // guards states
	states string
	others map[string]error // the answers at other addresses
}

func (m *machines) set(states string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.states = states
}

func (m *machines) state(text, format string) (n int, state byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := fmt.Sscanf(text, format, &n); err != nil || n > len(m.states) {
		return 0, 'G'
	}
	return n, m.states[n-1]
}

func (m *machines) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip}, nil
	}
	if n, state := m.state(host, "zk%d"); state >= 'a' {
		return []netip.Addr{netip.AddrFrom4([4]byte{10, 0, 0, byte(n)})}, nil
	}
	return nil, errors.New("no such host")
}

func (m *machines) DialContext(_ context.Context, _, address string) (net.Conn, error) {
	err, listed := m.others[address]
	if _, state := m.state(address, "10.0.0.%d:"); !listed {
		err = map[string]error{"s": syscall.ECONNREFUSED, "g": os.ErrDeadlineExceeded}[strings.ToLower(string(state))]
	}
	if err != nil {
		return nil, err
	}
	socket, other := net.Pipe()
	return socket, other.Close()
}

// servers is a configuration with the servers zk1 to zkN.
func servers(n int) (configuration string) {
	for i := 1; i <= n; i++ {
		configuration += fmt.Sprintf("server.%d=zk%d:2888:3888:participant\n", i, i)
	}
	return configuration
}

// learnt returns what an observer knows of an ensemble whose machines all run, after it has stored and read that.
func learnt(t *testing.T, configuration string) Quorum {
	t.Helper()
	r := roll{ensemble: &Ensemble{fakeNetwork: &machines{states: "rrrrrrrrr"}}, leader: "zk1", remote: netip.MustParseAddrPort("10.0.0.1:9")}
	r.learn(t.Context(), []byte(configuration))
	q, err := ParseQuorum(r.quorum.String())
	if err != nil || !reflect.DeepEqual(q, r.quorum) {
		t.Fatalf("%s is read as %+v, %v", r.quorum, q, err)
	}
	return q
}

func TestCheckStopped(t *testing.T) {
	const heavy, groups = "group.1=1:2:3\nweight.1=3\nweight.2=1\nweight.3=1", "group.1=1:2:3\ngroup.2=4:5:6\ngroup.3=7:8:9\n"
	const elect, advice = "may elect a leader", "add --stopped "
	for name, test := range map[string]struct{ configuration, states, confirmed, want string }{
		"a minority runs":              {servers(3), "rss", "", ""},
		"a majority runs":              {servers(3), "rsr", "", "stop zk1:3888, zk3:3888 first"},
		"half runs":                    {servers(4), "rrss", "", ""},
		"observers run":                {servers(1) + "server.2=zk2:2888:3888:observer\nserver.3=zk3:2888:3888:observer", "srr", "", ""},
		"a heavy server runs":          {servers(3) + heavy, "rss", "", elect},
		"the light servers run":        {servers(3) + heavy, "srr", "", ""},
		"two groups have majorities":   {servers(9) + groups, "rrsrrssss", "", elect},
		"one group has a majority":     {servers(9) + groups, "rrrrssrss", "", ""},
		"a group has no weight":        {servers(3) + "group.1=1\ngroup.2=2:3\nweight.2=0\nweight.3=0", "rss", "", elect},
		"one of two may ask an oracle": {servers(2), "sr", "", elect},
		"both have stopped":            {servers(2), "ss", "", ""},
		"the leader's line is 0.0.0.0": {strings.Replace(servers(3), "zk1", "0.0.0.0", 1), "rrs", "", "stop zk1:3888, zk2:3888 first"},
		"the leader's line is local":   {"server.1=localhost:2888:3888", "r", "", "stop zk1:3888 first"},
		"the names are gone":           {servers(3), "SSS", "", ""},
		"only the names are gone":      {servers(3), "RRS", "", elect},
		"one machine is gone":          {servers(3), "sGs", "", ""},
		"the machines are gone":        {servers(3), "GgG", "", advice + "zk1,zk2,zk3"},
		"some are confirmed":           {servers(3), "GGG", "zk2", advice + "zk2,zk1,zk3"},
		"all are confirmed":            {servers(3), "GGG", "zk1,zk2,zk3", ""},
		"confirmed servers run":        {servers(3), "rRG", "zk1,zk2,zk3", elect},
		"a stranger is confirmed":      {servers(3), "sss", "zk9", `no server on the host "zk9"`},
	} {
		e := Ensemble{fakeNetwork: &machines{states: test.states}}
		err := e.CheckStopped(t.Context(), nil, learnt(t, test.configuration), strings.Fields(strings.ReplaceAll(test.confirmed, ",", " ")))
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Release 0.2.0 stored no weights and no IP addresses, so every server must have stopped, and must have its name.
func TestVotersOfAnOlderRelease(t *testing.T) {
	q, err := ParseQuorum("zk1:3888,zk2:3888,zk3:3888")
	if err != nil {
		t.Fatal(err)
	}
	for states, stopped := range map[string]bool{"sss": true, "rss": false, "Sss": false} {
		e := Ensemble{fakeNetwork: &machines{states: states}}
		if err := e.CheckStopped(t.Context(), nil, q, nil); (err == nil) != stopped {
			t.Errorf("%s: %v", states, err)
		}
	}
}

// A name that now leads to another machine does not hide a server that still runs.
func TestNameMoves(t *testing.T) {
	q := learnt(t, servers(1))
	q.voters[0].ips = []netip.Addr{netip.MustParseAddr("10.0.0.2")}
	network := &machines{states: "sr"}
	e := Ensemble{fakeNetwork: network}
	if q = e.resolve(t.Context(), q); e.CheckStopped(t.Context(), nil, q, nil) == nil {
		t.Errorf("%s has stopped", q)
	}
	network.set("sg")
	if q = e.resolve(t.Context(), q); e.CheckStopped(t.Context(), nil, q, nil) != nil {
		t.Errorf("%s keeps the address of a machine that is gone", q)
	}
}

// quorumNotes are QuorumEvents that write down what they are told.
type quorumNotes struct {
	notes
	quorum Quorum
}

func (n *quorumNotes) Known() Quorum                  { return n.quorum }
func (n *quorumNotes) Quorum(q Quorum) error          { n.quorum = q; return nil }
func (n *quorumNotes) StoppedIf(hosts []string) error { return n.note("stopped if %s", hosts) }

// synchronize does the leader's part until the observer has everything.
func (p *peer) synchronize(configuration string) {
	p.greet(epoch)
	p.say(packet{kind: typeDiff, zxid: epoch}, packet{kind: typeNewLeader, zxid: epoch, data: []byte(configuration)})
	p.expect(typeAck, epoch)
	p.say(packet{kind: typeUpToDate, zxid: -1})
	p.expect(typeAck, epoch)
}

// The observer decides by the states of the servers at the moment when the leader closes the connection.
func TestEndOfTheConnection(t *testing.T) {
	for name, test := range map[string]struct {
		configuration, states string
		leads                 bool // zk1, which has closed the connection, still has its quorum port open
		want                  string
	}{
		"a heavy server is left":      {servers(3) + "group.1=1:2:3\nweight.1=3", "rss", false, ""},
		"the names are gone":          {servers(3), "rSS", false, "stopped"},
		"one machine is gone":         {servers(3), "sGs", false, "stopped"},
		"two machines are gone":       {servers(3), "rGG", false, "stopped if [zk2 zk3]"},
		"the leader went first":       {servers(3), "Grr", false, ""},
		"the follower of two is left": {servers(2), "sr", false, ""},
		"the leader of two resigns":   {servers(2), "rs", false, "stopped"},
		"an oracle keeps the leader":  {servers(2), "rs", true, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			const leader = "10.0.0.1:2888"
			network := &machines{states: test.states}
			if !test.leads {
				network.others = map[string]error{leader: syscall.ECONNREFUSED}
			}
			s := session{
				ready: true, pulse: pulse{heard: time.Now()},
				roll: &roll{remote: netip.MustParseAddrPort(leader), quorum: learnt(t, test.configuration), learnt: 1},
			}
			n := new(quorumNotes)
			if err := (&Ensemble{fakeNetwork: network}).reportEnd(t.Context(), &s, io.EOF, n); err != nil || strings.Join(n.list, "") != test.want {
				t.Errorf("%s: %q, %v", name, n.list, err)
			}
		})
	}
}

// A reconfiguration hands the ensemble to a server that the operator has not named.
func TestNewLeaderAfterReconfiguration(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		added := lead(t, func(p *peer) { p.greet(epoch + 1) }, func(p *peer) {
			p.expect(typeObserverInfo, 0)
			p.say(packet{kind: typeLeaderInfo, zxid: epoch})
		})
		line := func(id int, quorum string) string { return fmt.Sprintf("server.%d=%s:1\n", id, quorum) }
		old := lead(t, func(p *peer) {
			p.synchronize(line(1, p.socket.LocalAddr().String()))
			change, err := zkdata.AppendTxn(make([]byte, 8), &zkdata.Txn{Zxid: epoch + 1, Op: zkdata.Op{Type: sdk.OpReconfig, Data: []byte(line(2, added))}})
			if err != nil {
				t.Error(err)
			}
			p.say(packet{kind: typeInformAndActivate, zxid: epoch + 1, data: change})
		})
		e, n := ensembleOf(t), new(quorumNotes)
		_ = e.Observe(t.Context(), []string{old}, epoch, n) // each connection ends with an error
		n.list = nil
		gone := []string{closed(t)}
		if err := e.Observe(t.Context(), gone, epoch+1, n); !slices.Contains(n.list, "leader 0x700000000") {
			t.Errorf("the observer has not found the new leader: %v", err)
		}
		if err := e.CheckStopped(t.Context(), gone, n.quorum, nil); err == nil || !strings.HasPrefix(err.Error(), added+" leads") {
			t.Error(err)
		}
	})
}

// Behind a port mapping the addresses in the configuration may lead anywhere. Then the observer does not follow them, and
// the addresses that the operator gave must answer.
func TestIndirectEnsemble(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		q, e := learnt(t, servers(3)), Ensemble{fakeNetwork: &machines{states: "sss"}}
		if given := []string{"proxy:1"}; !slices.Equal(q.extend(given), given) {
			t.Errorf("the observer tries %q", q.extend(given))
		}
		odd := lead(t, func(p *peer) { p.expect(typeObserverInfo, 0); p.say(packet{kind: typePing}) })
		if err := e.CheckStopped(t.Context(), []string{odd}, q, nil); err == nil || !strings.Contains(err.Error(), "may lead") {
			t.Error(err)
		}
	})
}
