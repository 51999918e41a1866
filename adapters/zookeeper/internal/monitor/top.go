package monitor

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/stats"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// maxTop is how many clients and how many paths a Top lists.
const maxTop = 1000

// Top says what the clients of this process did during some seconds.
type Top struct {
	Seconds float64           `json:"seconds"`
	Clients []TopClient       `json:"clients"` // those with requests, the busiest first
	Paths   []stats.PathCount `json:"paths"`   // the busiest first; nil if paths were not counted
	Others  int64             `json:"others"`  // requests for paths beyond those that could be counted
}

// TopClient describes a connection.
type TopClient struct {
	Address  string  `json:"address"`
	Session  int64   `json:"session"`
	Requests int64   `json:"requests"`
	Received int64   `json:"received"` // Received and Sent count bytes
	Sent     int64   `json:"sent"`
	Latency  float64 `json:"latency_ms"` // the mean

	Reads        int64   `json:"reads"` // Reads and Writes count replies
	Writes       int64   `json:"writes"`
	ReadLatency  float64 `json:"read_latency_ms"`
	WriteLatency float64 `json:"write_latency_ms"`

	User   string `json:"user,omitempty"`   // as userOf names it; only if the paths are counted
	Member string `json:"member,omitempty"` // only in a list of several members
}

// Top compares the counters of all connections before and after a duration, or the end of ctx. It includes the connections
// that end meanwhile. With withPaths it also counts the requests for each path, and names the users.
func (a Admin) Top(ctx context.Context, during time.Duration, withPaths bool) Top {
	before := sample(a.openConnections())
	var stops []func() []*stats.Conn
	for _, m := range a.monitors() {
		stops = append(stops, m.counters.CollectEnded())
	}
	var paths stats.PathCounter
	if withPaths {
		for _, m := range a.monitors() {
			defer m.counters.Paths.Attach(&paths)()
		}
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, during)
	defer cancel()
	<-ctx.Done()
	top := Top{Seconds: time.Since(began).Seconds(), Clients: []TopClient{}}
	conns := a.openConnections()
	for _, stop := range stops {
		conns = append(conns, stop()...)
	}
	for c, now := range sample(conns) {
		if client := now.since(before[c]); client.Requests > 0 {
			client.Address = c.Remote.String()
			if who := c.State().Identities; withPaths && who != nil {
				client.User = userOf(who())
			}
			top.Clients = append(top.Clients, client)
		}
	}
	slices.SortFunc(top.Clients, func(a, b TopClient) int {
		return cmp.Or(cmp.Compare(b.Requests, a.Requests), cmp.Compare(a.Address, b.Address))
	})
	top.Clients = top.Clients[:min(len(top.Clients), maxTop)]
	if withPaths {
		top.Paths, top.Others = busiestPaths(&paths)
	}
	return top
}

// userOf is like access.UserOf, but names a service account itself, so that an administrator can revoke its access.
func userOf(who []sdk.Identity) string {
	user := access.UserOf(who)
	for _, id := range slices.Backward(who) {
		if id.Scheme == sdk.SchemeCredential && strings.HasSuffix(user, ".*") && access.UserOf([]sdk.Identity{id}) == user {
			account, _, _ := strings.Cut(id.ID, "/")
			return account
		}
	}
	return user
}

// usage holds what a connection has done up to some moment.
type usage struct {
	session           int64
	totals            stats.Totals
	bytesIn, bytesOut int64
}

func (a Admin) openConnections() (all []*stats.Conn) {
	for _, m := range a.monitors() {
		all = append(all, m.port.Connections()...)
	}
	return all
}

// sample returns the usage of some connections.
func sample(conns []*stats.Conn) map[*stats.Conn]usage {
	all := make(map[*stats.Conn]usage)
	for _, c := range conns {
		state := c.State()
		all[c] = usage{session: state.SessionID, totals: state.Share, bytesIn: c.BytesIn.Load(), bytesOut: c.BytesOut.Load()}
	}
	return all
}

// since returns what a connection has done after an earlier sample. The counts are never negative, even if srst has reset
// the totals meanwhile.
func (u usage) since(earlier usage) TopClient {
	now, then := &u.totals, &earlier.totals
	replies, latency := now.Replies-then.Replies, now.Latency-then.Latency
	reads, readLatency := now.Reads-then.Reads, now.ReadLatency-then.ReadLatency
	return TopClient{
		Session: u.session, Requests: max(0, now.Received-then.Received),
		Received: u.bytesIn - earlier.bytesIn, Sent: u.bytesOut - earlier.bytesOut,
		Reads: max(0, reads), Writes: max(0, replies-reads), Latency: meanMillis(latency, replies),
		ReadLatency: meanMillis(readLatency, reads), WriteLatency: meanMillis(latency-readLatency, replies-reads),
	}
}

func meanMillis(sum time.Duration, replies int64) float64 {
	if replies <= 0 || sum < 0 {
		return 0
	}
	return float64(sum.Microseconds()) / float64(replies) / 1000
}

// busiestPaths returns the paths with the most requests, and the number of requests that the counter had no room for.
func busiestPaths(counter *stats.PathCounter) (counts []stats.PathCount, others int64) {
	counts, others = counter.Counts()
	slices.SortFunc(counts, func(a, b stats.PathCount) int {
		return cmp.Or(cmp.Compare(b.Reads+b.Writes, a.Reads+a.Writes), cmp.Compare(a.Path, b.Path))
	})
	return counts[:min(len(counts), maxTop)], others
}
