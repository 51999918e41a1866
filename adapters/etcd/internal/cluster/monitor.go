// Package cluster tells etcd's clients about the cluster: in the header of each response, and as the service Cluster.
// The caller runs Monitor.Run, which is the only goroutine.
package cluster

import (
	"context"
	"hash/fnv"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const pollInterval = 250 * time.Millisecond

// Monitor follows the state of this member.
type Monitor struct {
	host                sdk.Host
	clusterID, memberID uint64
	term                atomic.Uint64
	hasAccounts         atomic.Bool

	Outages sdk.OutageSignal // the caller makes it follow the host
	Stalls  Stalls
}

// NewMonitor returns a monitor for the keys below a root with the given Stat. The id of the cluster is the same on all
// members, and changes only with the root or a restore.
func NewMonitor(ctx context.Context, host sdk.Host, root sdk.Stat) (*Monitor, error) {
	status, err := host.Status(ctx)
	if err != nil {
		return nil, err
	}
	m := &Monitor{host: host, clusterID: clusterID(root, status.Term), memberID: ID(status.NodeID)}
	m.term.Store(status.Term)
	m.hasAccounts.Store(status.HasAccounts)
	return m, nil
}

// Measure returns the measurements of the server.
func (m *Monitor) Measure(ctx context.Context) (sdk.Measures, error) { return m.host.Measure(ctx) }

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
	tick := time.NewTimer(sleep.ToNext(pollInterval))
	defer tick.Stop()
	for {
		m.Stalls.note()
		select {
		case <-tick.C:
			tick.Reset(sleep.ToNext(pollInterval))
		case <-ctx.Done():
			return
		}
		m.poll(ctx)
	}
}

// poll reads the status.
func (m *Monitor) poll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, sdk.OutageDelay)
	defer cancel()
	status, err := m.host.Status(ctx)
	if err == nil {
		m.term.Store(status.Term)
		m.hasAccounts.Store(status.HasAccounts)
	}
}

// HasLeader reports whether this member has a leader, or waits for the end of an election.
func (m *Monitor) HasLeader() bool {
	outage, _ := m.Outages.Current()
	return outage == sdk.NoOutage || outage == sdk.OutageStopping
}

// HasAccounts reports whether the cluster had accounts a moment ago.
func (m *Monitor) HasAccounts() bool { return m.hasAccounts.Load() }

// Header returns the header of a response.
func (m *Monitor) Header(revision int64) *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: m.clusterID, MemberId: m.memberID, Revision: revision, RaftTerm: m.term.Load()}
}
