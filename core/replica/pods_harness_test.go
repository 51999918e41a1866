package replica

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/simnet"
)

// testPods plays Kubernetes for a StatefulSet g of up to five pods, which keep their volumes.
type testPods struct {
	*testNodes
	random  *rand.Rand
	written []string // what the cluster has applied

	mu      sync.Mutex // guards what follows
	wanted  cluster.Wanted
	apiDown bool
}

// withPods runs a test once for each seed, with a new cluster of so many pods.
func withPods(t *testing.T, replicas int, seeds uint64, test func(t *testing.T, p *testPods)) {
	t.Parallel()
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := &testPods{testNodes: &testNodes{t: t, net: simnet.New(seed)}, random: rand.New(rand.NewPCG(seed, 0))}
				_, port, _ := net.SplitHostPort(simnet.Addr("any"))
				set := &cluster.StatefulSet{Name: "g", Service: "svc", Port: port, Read: p.read, Record: p.record}
				for ordinal := range 5 {
					n := p.add(set.Pod(ordinal).ID)
					n.cfg.Pods, n.host = set, n.cfg.ID+".svc"
				}
				t.Cleanup(p.close)
				if replicas > 0 {
					p.scale(replicas)
					p.expectMembers(replicas)
				}
				test(t, p)
			})
		})
	}
}

// api changes what the API server has.
func (p *testPods) api(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
}

func (p *testPods) read(context.Context) (wanted cluster.Wanted, err error) {
	p.api(func() {
		if wanted = p.wanted; p.apiDown {
			wanted, err = cluster.Wanted{}, errors.New("the API server is down")
		}
	})
	return wanted, err
}

func (p *testPods) record(_ context.Context, id cluster.ID, since cluster.Wanted) (err error) {
	p.api(func() {
		if p.apiDown || since.Version != p.wanted.Version {
			err = errors.New("the API server refuses")
		} else {
			p.wanted.Cluster, p.wanted.Version = id, since.Version+"+"
		}
	})
	return err
}

// scale sets the replicas, stops the surplus pods at once, and starts the missing ones except those named.
func (p *testPods) scale(replicas int, staysDown ...int) {
	p.api(func() { p.wanted.Replicas = replicas })
	p.terminate(p.nodes[replicas:]...)
	for _, ordinal := range p.random.Perm(replicas) {
		if n := p.nodes[ordinal]; n.log == nil && !slices.Contains(staysDown, ordinal) {
			p.start(n)
			time.Sleep(time.Duration(p.random.IntN(1500)) * time.Millisecond)
		}
	}
}

// terminate stops pods as SIGTERM does, at nearly the same time.
func (p *testPods) terminate(pods ...*testNode) {
	var stopping sync.WaitGroup
	for _, n := range pods {
		if delay := time.Duration(p.random.IntN(50)) * time.Millisecond; n.log != nil {
			stopping.Go(func() {
				time.Sleep(delay)
				n.log.PrepareStop(context.Background())
				p.stop(n)
			})
		}
	}
	stopping.Wait()
}

// loseVolumes kills pods, and gives them empty volumes.
func (p *testPods) loseVolumes(ordinals ...int) {
	for _, ordinal := range ordinals {
		if p.nodes[ordinal].log != nil {
			p.kill(p.nodes[ordinal])
		}
		p.wipe(p.nodes[ordinal])
	}
}

// expectMembers waits until the first pods are the voters of one cluster, which has all earlier writes and takes another.
func (p *testPods) expectMembers(count int) {
	p.t.Helper()
	want := strings.Join([]string{"g-0", "g-1", "g-2", "g-3", "g-4"}[:count], " ")
	lags := func(n *testNode) bool {
		return idsOf(n.log.Status().Members) != want || n.log.proposals.current() == nil
	}
	for start, stable := time.Now(), 0; stable < 3; stable++ {
		if pass(500 * time.Millisecond); slices.ContainsFunc(p.running(), lags) {
			stable = -1
		}
		if time.Since(start) > 2*time.Minute {
			p.t.Fatalf("the members are not %s:\n%s", want, p.describe())
		}
	}
	p.written = append(p.written, fmt.Sprint("write ", len(p.written)))
	p.running()[0].propose(p.t, p.written[len(p.written)-1])
	for start := time.Now(); slices.ContainsFunc(p.running(), func(n *testNode) bool { return !slices.Equal(n.state(), p.written) }); {
		if pass(500 * time.Millisecond); time.Since(start) > time.Minute {
			p.t.Fatalf("not all pods have %q:\n%s", p.written, p.describe())
		}
	}
}

// expectNoLeader lets time pass, checks that no pod has a leader, and that those of the ordinals give a reason with a text.
func (p *testPods) expectNoLeader(text string, ordinals ...int) {
	p.t.Helper()
	pass(15 * time.Second)
	for ordinal, n := range p.nodes {
		if n.log == nil {
			continue
		}
		if s := n.log.Status(); s.Leader != "" || slices.Contains(ordinals, ordinal) && !strings.Contains(fmt.Sprint(s.NoLeader), text) {
			p.t.Fatalf("want no leader, and %q from the pods %v:\n%s", text, ordinals, p.describe())
		}
	}
}
