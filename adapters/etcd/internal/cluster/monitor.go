// Package cluster tells etcd's clients about the cluster: in the header of each response, and as the service Cluster.
// The caller runs Monitor.Run, which is the only goroutine.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/sdk"
)

const (
	pollInterval = 250 * time.Millisecond
	// leaderlessTime is how long a member must be without a leader before it ends the streams that require one. So an ordinary
	// election ends none.
	leaderlessTime = 3 * time.Second
)

// Monitor follows the state of this member.
type Monitor struct {
	host                 sdk.Host
	clusterID, memberID  uint64
	term                 atomic.Uint64
	serving, hasAccounts atomic.Bool

	mu   sync.Mutex         // guards the fields below
	led  context.Context    // see Led
	lose context.CancelFunc // ends led
}

// NewMonitor returns a monitor for the keys below a root with the given Stat. The id of the cluster is the same on all
// members, and changes only with the root.
func NewMonitor(ctx context.Context, host sdk.Host, root sdk.Stat) (*Monitor, error) {
	status, err := host.Status(ctx)
	if err != nil {
		return nil, err
	}
	m := &Monitor{host: host, clusterID: ID(fmt.Sprint(root.Czxid, root.Ctime)), memberID: ID(status.NodeID)}
	m.led, m.lose = context.WithCancel(context.Background())
	m.term.Store(status.Term)
	m.serving.Store(status.Serving)
	m.hasAccounts.Store(status.HasAccounts)
	return m, nil
}

// Measure returns the measurements of the server. One of an earlier release has none.
func (m *Monitor) Measure(ctx context.Context) (sdk.Measures, error) {
	if host, ok := m.host.(sdk.Maintainer); ok {
		if measures, err := host.Measure(ctx); !errors.Is(err, sdk.CodeUnimplemented) {
			return measures, err
		}
	}
	return sdk.Measures{Room: -1}, nil
}

// ID returns etcd's ID of a member: a hash of its name, or 0 for "".
func ID(name string) uint64 {
	if name == "" {
		return 0
	}
	sum := fnv.New64a()
	sum.Write([]byte(name))
	return sum.Sum64()
}

// Run polls the server until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for served := time.Now(); ; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if m.poll(ctx) {
			served = time.Now()
		}
		m.setLed(time.Since(served) < leaderlessTime)
	}
}

// poll reports whether the server serves. One that does not answer is not serving.
func (m *Monitor) poll(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, leaderlessTime)
	defer cancel()
	status, err := m.host.Status(ctx)
	if err == nil {
		m.term.Store(status.Term)
		m.hasAccounts.Store(status.HasAccounts)
	}
	m.serving.Store(err == nil && status.Serving)
	return m.serving.Load()
}

func (m *Monitor) setLed(led bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !led {
		m.lose()
	} else if m.led.Err() != nil {
		m.led, m.lose = context.WithCancel(context.Background())
	}
}

// HasLeader reports whether this member had a leader a moment ago.
func (m *Monitor) HasLeader() bool { return m.serving.Load() }

// HasAccounts reports whether the cluster had accounts a moment ago.
func (m *Monitor) HasAccounts() bool { return m.hasAccounts.Load() }

// Led returns a context that ends when this member has had no leader for some seconds.
func (m *Monitor) Led() context.Context {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.led
}

// Header returns the header of a response.
func (m *Monitor) Header(revision int64) *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: m.clusterID, MemberId: m.memberID, Revision: revision, RaftTerm: m.term.Load()}
}
