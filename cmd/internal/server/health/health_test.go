package health

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// fakeCluster is seen from n1. n2 has faults with private texts and a wrong clock, n3 is old, and n4 hangs after the survey.
type fakeCluster struct{ surveys atomic.Int64 }

func (*fakeCluster) Status(context.Context) (sdk.Status, error) { return sdk.Status{NodeID: "n1"}, nil }

func (*fakeCluster) FeatureLevels(context.Context) sdk.FeatureLevels {
	return sdk.FeatureLevels{Cluster: 2, Members: map[string]int{"n1": 3, "n2": 3, "n3": 2, "n4": 3}}
}

func (c *fakeCluster) MemberStates(context.Context) (states []sdk.MemberState) {
	c.surveys.Add(1)
	for _, id := range []string{"n1", "n2", "n3", "n4"} {
		states = append(states, sdk.MemberState{Member: sdk.Member{ID: id, Addr: id + ":2888"}, Leads: id == "n1"})
	}
	return states
}

func (*fakeCluster) VitalsOf(ctx context.Context, member string) ([]byte, error) {
	if member == "n3" {
		return nil, errors.New("it runs a release before 0.4.0")
	}
	if member != "n2" {
		<-ctx.Done()
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return json.Marshal(doctor.Vitals{
		Time:         time.Now().Add(time.Minute),
		Rules:        []doctor.Rule{{Name: "secret-a", Error: "secret-b"}, {Name: "secret-c", Quarantined: 1, LastFault: "secret-d"}},
		Frontends:    []doctor.Frontend{{Name: "nats", State: "waiting", LastError: "secret-e"}, {Name: "redis", State: "running", Warning: "secret-f"}},
		Certificates: []doctor.Certificate{{Setting: "tls.certificate", Subject: "secret-g"}},
	})
}

func localVitals() doctor.Vitals { return doctor.Vitals{Time: time.Now()} }

func TestFindingsFitTheAudience(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := NewExaminer(new(fakeCluster), localVitals, nil)
		public, reader, super := e.Findings(t.Context(), http.Public, nil), e.Findings(t.Context(), http.Reader, nil), e.Findings(t.Context(), http.Superuser, nil)
		if text := fmt.Sprint(public); strings.Contains(text, "n2") || !strings.Contains(text, "n1 leads") {
			t.Error(text)
		}
		if text := fmt.Sprint(reader); strings.Contains(text, "secret") || len(reader) != len(super) {
			t.Error(text)
		}
		for _, want := range []string{
			"secret-a", "secret-b", "secret-c", "secret-d", "secret-e", "secret-f", "secret-g", "the clock of n2 is 1m0s ahead of that of n1",
			"n3 could not be checked: it runs a release before 0.4.0", "n4 could not be checked: no answer within 2s",
		} {
			if text := fmt.Sprint(super); !strings.Contains(text, want) {
				t.Errorf("%s lacks %q", text, want)
			}
		}
	})
}

func TestManyPagesShareOneExamination(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := new(fakeCluster)
		e := NewExaminer(cluster, localVitals, nil)
		gone, leave := context.WithCancel(t.Context())
		leave()
		for round := range int64(2) {
			var pages sync.WaitGroup
			for range 50 {
				pages.Go(func() { e.Vitals(gone) })
			}
			pages.Wait()
			if text := fmt.Sprint(e.Findings(t.Context(), http.Reader, nil)); cluster.surveys.Load() != round+1 || strings.Contains(text, "n2 does not tell") {
				t.Errorf("%d surveys in round %d: %s", cluster.surveys.Load(), round, text)
			}
			time.Sleep(maxAge)
		}
	})
}

// boundTo is a listener that only has an address.
type boundTo struct {
	net.Listener
	ip string
}

func (l boundTo) Addr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(l.ip)} }

func TestExposed(t *testing.T) {
	everywhere, private, loopback := boundTo{ip: "::"}, boundTo{ip: "10.0.0.1"}, boundTo{ip: "::1"}
	for _, test := range []struct {
		ports                     Ports
		clientAuth, require, want string
	}{
		{Ports{ZooKeeper: loopback, HTTP: loopback}, "none", "", ""},
		{Ports{ZooKeeper: everywhere, HTTP: loopback}, "none", "", "listen.zookeeper"},
		{Ports{ZooKeeper: loopback, HTTP: private}, "none", "", "listen.http"},
		{Ports{ZooKeeper: everywhere}, "none", "sasl", ""},
		{Ports{ZooKeeper: everywhere}, "none", "sasl digest", "listen.zookeeper"},
		{Ports{ZooKeeperTLS: private, HTTPTLS: private}, "want", "", "listen.zookeeper_tls listen.http_tls"},
		{Ports{ZooKeeperTLS: private, HTTPTLS: private, HTTP: private}, "need", "", ""},
		{Ports{ZooKeeper: private, ZooKeeperTLS: private}, "need", "", "listen.zookeeper"},
	} {
		cfg := config.Default()
		cfg.TLS.ClientAuth, cfg.ZooKeeper.Require = test.clientAuth, strings.Fields(test.require)
		if test.ports.ZooKeeper == nil {
			cfg.Listen.ZooKeeper = ""
		}
		if got := strings.Join(Exposed(&cfg, test.ports), " "); got != test.want {
			t.Errorf("%+v: %q", test, got)
		}
	}
}

func TestDirectoriesThatStayOpenBelowGroveAreReported(t *testing.T) {
	for _, test := range []struct{ open, want string }{
		{open: "/ /grove /grove/validators", want: "/ /grove"},
		{open: "/grove/validators /grove/history/on /app", want: "/grove/validators /grove/history/on"},
		{open: "/grove/modules /grove/settings", want: "/grove/modules /grove/settings"},
		{open: "/grove/validators/json /grove/history", want: "/grove/validators /grove/history"},
		{open: "/grove/validators/shop:json", want: ""},
	} {
		aclOf := func(path string) []sdk.ACL {
			if slices.Contains(strings.Fields(test.open), path) {
				return sdk.OpenACL()
			}
			return []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Anyone}}
		}
		if got := strings.Join(openNodes(aclOf, []admit.RuleStatus{{Name: "json"}, {Name: "shop:json"}}), " "); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}
