package peer

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/internal/hosts"
	"github.com/grove-coordination/grove/core/replica/simnet"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// dnsAnswer is what the name server says for every name: after a delay, an address or that there is none.
type dnsAnswer struct {
	ip    string
	delay time.Duration
}

// dnsStory has the member n1, which knows n2 by a host name. At first that leads to 192.0.2.2 on the simulated network.
type dnsStory struct {
	*testing.T
	network *network
	dir     string
	answer  atomic.Pointer[dnsAnswer]
	n1, n2  *Port
}

var namedMember = memberAt("n2", "n2.test")

func beginDNSStory(t *testing.T) *dnsStory {
	s := &dnsStory{T: t, network: newNetwork(t), dir: t.TempDir()}
	s.answer.Store(&dnsAnswer{ip: "192.0.2.2"})
	s.n1, s.n2 = s.start("n1", "192.0.2.1", s.dir), s.start("n2", "192.0.2.2", t.TempDir())
	wait(3 * hostsInterval)
	return s
}

func (s *dnsStory) lookUp(ctx context.Context, name string) ([]netip.Addr, error) {
	answer := s.answer.Load()
	if !sleep.For(ctx, answer.delay) || answer.ip == "" {
		return nil, &net.DNSError{Name: name, Err: "no such host", IsNotFound: true}
	}
	return []netip.Addr{netip.MustParseAddr(answer.ip)}, nil
}

// start starts a member, which answers every request with its IP address.
func (s *dnsStory) start(id, ip, dir string) *Port {
	p := NewPort(s.network.Listen(ip), nil, Handlers{Answer: func(context.Context, Request) Reply { return Reply{Kind: Done, Text: ip} }}, s.network.logger)
	p.hosts = hosts.New(p.ctx, s.lookUp)
	p.KeepHosts(dir)
	p.SetDirectory(listed{memberAt("n1", "192.0.2.1"), namedMember})
	p.AllowRaft()
	transport := NewTransport(p, id, simnet.Addr(ip))
	p.Start()
	s.Cleanup(func() { _, _ = transport.Close(), p.Close() })
	return p
}

func (s *dnsStory) restart() {
	_ = s.n1.Close()
	s.n1 = s.start("n1", "192.0.2.1", s.dir)
}

func (s *dnsStory) reaches(ip string) {
	s.Helper()
	began := time.Now()
	reply, err := s.n1.AskMember(s.Context(), namedMember, Request{Kind: RequestIsMember}, greetTimeout)
	if took := time.Since(began); err != nil || reply.Text != ip || took > 300*time.Millisecond {
		s.Errorf("reached %q after %v, want %s at once: %v", reply.Text, took, ip, err)
	}
}

func (s *dnsStory) blamesDNS() {
	s.Helper()
	began := time.Now()
	_, err := s.n1.AskMember(s.Context(), namedMember, Request{Kind: RequestIsMember}, greetTimeout)
	if _, ok := errors.AsType[*net.DNSError](err); !ok || time.Since(began) > unconfirmedTimeout {
		s.Errorf("got %v after %v, want an error of DNS soon", err, time.Since(began))
	}
}

// The members have never connected when DNS breaks. Then one restarts, and the other restarts at another address.
func TestMembersConnectWithoutDNS(t *testing.T) {
	for name, broken := range map[string]dnsAnswer{"fails": {}, "hangs": {delay: time.Hour}, "is slow": {"192.0.2.2", 20 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := beginDNSStory(t)
				s.answer.Store(&broken)
				wait(5 * time.Minute)
				s.reaches("192.0.2.2")
				s.restart()
				s.reaches("192.0.2.2")

				_ = s.n2.Close()
				moved := s.start("n2", "192.0.2.3", t.TempDir())
				if _, err := moved.AskMember(t.Context(), memberAt("n1", "192.0.2.1"), Request{Kind: RequestStarted}, greetTimeout); err != nil {
					t.Fatal(err)
				}
				s.reaches("192.0.2.3")
			})
		})
	}
}

// The processes at the old addresses still answer.
func TestNameThatMovesIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := beginDNSStory(t)
		s.start("n2", "192.0.2.3", t.TempDir())
		s.answer.Store(&dnsAnswer{ip: "192.0.2.3"})
		s.reaches("192.0.2.3")

		s.start("n2", "192.0.2.4", t.TempDir())
		s.answer.Store(&dnsAnswer{"192.0.2.4", 20 * time.Second})
		wait(35 * time.Second)
		s.reaches("192.0.2.4")
		s.answer.Store(&dnsAnswer{})
		s.restart()
		s.reaches("192.0.2.4")
	})
}

// A pod is deleted with its name. Its address first leads nowhere, and then to another pod.
func TestLastAddressOfAMemberThatIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := beginDNSStory(t)
		s.answer.Store(&dnsAnswer{})
		_ = s.n2.Close()
		s.network.Cut("192.0.2.1", "192.0.2.2")
		s.blamesDNS()
		s.network.Heal()
		s.start("n3", "192.0.2.2", t.TempDir())
		s.blamesDNS()
	})
}

func TestDamagedAddressesAreReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := beginDNSStory(t)
		if err := os.WriteFile(filepath.Join(s.dir, "member-hosts"), []byte(`{"n2.test":["192.0.2.9"]}`+"\n00000000\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		s.restart()
		wait(3 * hostsInterval)
		if last := LastAddresses(s.dir, "n2.test"); len(last) != 1 || last[0].String() != "192.0.2.2" || s.network.logged("is damaged") != 1 {
			t.Errorf("the folder has %v, and the log %s", last, s.network.log.String())
		}
	})
}

// withAPI makes n1 a pod whose API server gives this answer for n2. It returns the number of calls.
func (s *dnsStory) withAPI(answer dnsAnswer) *atomic.Int32 {
	calls := new(atomic.Int32)
	s.n1.LocatePods(&cluster.StatefulSet{Service: "test", Locate: func(ctx context.Context, pod string) ([]netip.Addr, error) {
		calls.Add(1)
		if !sleep.For(ctx, answer.delay) || answer.ip == "" || pod != "n2" {
			return nil, errors.New("the API server is down")
		}
		return []netip.Addr{netip.MustParseAddr(answer.ip)}, nil
	}})
	return calls
}

func (s *dnsStory) failsWithin(limit time.Duration) {
	s.Helper()
	began := time.Now()
	reply, err := s.n1.AskMember(s.Context(), namedMember, Request{Kind: RequestIsMember}, greetTimeout)
	if took := time.Since(began); err == nil || took > limit {
		s.Errorf("reached %q after %v, want an error within %v: %v", reply.Text, took, limit, err)
	}
}

func TestReplacedPodIsFoundBeforeDNSKnowsIt(t *testing.T) {
	for name, before := range map[string]func(*dnsStory){
		"the old address refuses":       func(*dnsStory) {},
		"the old address drops packets": func(s *dnsStory) { s.network.Cut("192.0.2.1", "192.0.2.2") },
		"n3 has the old address":        func(s *dnsStory) { s.start("n3", "192.0.2.2", s.TempDir()) },
		"the name has never resolved": func(s *dnsStory) {
			s.answer.Store(&dnsAnswer{})
			s.dir = s.TempDir()
			s.restart()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := beginDNSStory(t)
				_ = s.n2.Close()
				before(s)
				s.withAPI(dnsAnswer{ip: "192.0.2.3"})
				moved := s.start("n2", "192.0.2.3", t.TempDir())
				s.reaches("192.0.2.3")

				_ = moved.Close()
				s.start("n4", "192.0.2.3", t.TempDir()) // now the API server is wrong too
				s.failsWithin(unconfirmedTimeout)
			})
		})
	}
}

func TestSlowAPIServerHelpsTheNextConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := beginDNSStory(t)
		s.withAPI(dnsAnswer{"192.0.2.3", 2 * time.Second})
		_ = s.n2.Close()
		s.start("n2", "192.0.2.3", t.TempDir())
		for range 2 { // the second time, the answer is too old
			s.failsWithin(200 * time.Millisecond)
			wait(3 * time.Second)
			s.reaches("192.0.2.3")
			wait(time.Minute)
		}
	})
}

func TestAPIServerIsAskedOnlyAfterAFailureAndOnceASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := beginDNSStory(t)
		calls := s.withAPI(dnsAnswer{})
		s.reaches("192.0.2.2")
		wait(time.Minute)
		_ = s.n2.Close()
		for began := time.Now(); time.Since(began) < 2500*time.Millisecond; wait(50 * time.Millisecond) {
			s.failsWithin(50 * time.Millisecond)
		}
		if calls.Load() != 3 || s.network.logged("the API server is down") != 1 {
			t.Errorf("%d calls, want 3 and one warning: %s", calls.Load(), s.network.log.String())
		}
	})
}
