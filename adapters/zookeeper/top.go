package zookeeper

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

const (
	// maxTop is how many clients and how many paths a Top has.
	maxTop = 1000
	// maxTopPaths is how many paths are counted at once. Requests for others are counted together.
	maxTopPaths = 100_000
)

// Top is what the clients of this process did during some seconds.
type Top struct {
	Seconds float64     `json:"seconds"`
	Clients []TopClient `json:"clients"` // those with requests, the busiest first
	Paths   []TopPath   `json:"paths"`   // null: they were not counted
	Others  int64       `json:"others"`  // requests for paths beyond those that could be counted
}

// TopClient is a connection.
type TopClient struct {
	Address  string  `json:"address"`
	Session  int64   `json:"session"`
	Requests int64   `json:"requests"`
	Received int64   `json:"received"` // bytes, as for Sent
	Sent     int64   `json:"sent"`
	Latency  float64 `json:"latency_ms"` // mean

	Reads        int64   `json:"reads"` // replies, as for Writes
	Writes       int64   `json:"writes"`
	ReadLatency  float64 `json:"read_latency_ms"`
	WriteLatency float64 `json:"write_latency_ms"`
}

// TopPath is a node that clients read or write, whether it exists or not.
type TopPath struct {
	Path   string `json:"path"`
	Reads  int64  `json:"reads"`
	Writes int64  `json:"writes"`
}

// Top counts for a while what clients do. Counting paths takes a little time of every request, so nothing is counted while
// nobody asks.
func (a AdminServer) Top(ctx context.Context, during time.Duration, withPaths bool) Top {
	paths := &pathCounts{counts: make(map[string]*TopPath)}
	var before []usage
	for _, s := range []*Server{a.Plain, a.Secure} {
		if s != nil {
			before = append(before, s.usage()...)
			if withPaths {
				defer s.counting.add(paths)()
			}
		}
	}
	began := time.Now()
	pause(ctx, during)
	top := Top{Seconds: time.Since(began).Seconds(), Clients: []TopClient{}}
	earlier := make(map[*conn]usage, len(before))
	for _, u := range before {
		earlier[u.conn] = u
	}
	for _, s := range []*Server{a.Plain, a.Secure} {
		if s == nil {
			continue
		}
		for _, u := range s.usage() {
			if client := u.since(earlier[u.conn]); client.Requests > 0 {
				top.Clients = append(top.Clients, client)
			}
		}
	}
	slices.SortFunc(top.Clients, func(a, b TopClient) int {
		return cmp.Or(cmp.Compare(b.Requests, a.Requests), cmp.Compare(a.Address, b.Address))
	})
	top.Clients = top.Clients[:min(len(top.Clients), maxTop)]
	if withPaths {
		top.Paths, top.Others = paths.list()
	}
	return top
}

// usage is what a connection has done so far.
type usage struct {
	conn           *conn
	session        int64
	tally          tally
	received, sent int64 // bytes
}

func (s *Server) usage() (list []usage) {
	for _, c := range s.open() {
		u := usage{conn: c, received: c.stats.bytesIn.Load(), sent: c.stats.bytesOut.Load()}
		c.stats.mu.Lock()
		u.session, u.tally = c.stats.session.ID, c.stats.all
		c.stats.mu.Unlock()
		list = append(list, u)
	}
	return list
}

// since is what the connection has done after an earlier moment. The four-letter word srst may have set it back meanwhile.
func (u *usage) since(earlier usage) TopClient {
	client := TopClient{
		Address: u.conn.socket.RemoteAddr().String(), Session: u.session, Requests: max(0, u.tally.received-earlier.tally.received),
		Received: u.received - earlier.received, Sent: u.sent - earlier.sent,
	}
	replies, took := u.tally.replies-earlier.tally.replies, u.tally.took-earlier.tally.took
	reads, readsTook := u.tally.reads-earlier.tally.reads, u.tally.readsTook-earlier.tally.readsTook
	client.Reads, client.Writes = max(0, reads), max(0, replies-reads)
	client.Latency = meanMillis(took, replies)
	client.ReadLatency, client.WriteLatency = meanMillis(readsTook, reads), meanMillis(took-readsTook, replies-reads)
	return client
}

func meanMillis(together time.Duration, replies int64) float64 {
	if replies <= 0 || together < 0 {
		return 0
	}
	return float64(together.Microseconds()) / float64(replies) / 1000
}

// pathCounts counts requests by path.
type pathCounts struct {
	mu     sync.Mutex // guards the rest
	counts map[string]*TopPath
	others int64
}

func (p *pathCounts) count(op *sdk.Op) {
	if len(op.Ops) > 0 {
		for i := range op.Ops {
			p.count(&op.Ops[i])
		}
		return
	}
	if op.Path == "" {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	at := p.counts[op.Path]
	switch {
	case at == nil && len(p.counts) >= maxTopPaths:
		p.others++
		return
	case at == nil:
		at = &TopPath{Path: strings.Clone(op.Path)} // the request is lent
		p.counts[at.Path] = at
	}
	if op.Kind.Writes() {
		at.Writes++
	} else {
		at.Reads++
	}
}

func (p *pathCounts) list() (list []TopPath, others int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	list = make([]TopPath, 0, len(p.counts))
	for _, at := range p.counts {
		list = append(list, *at)
	}
	slices.SortFunc(list, func(a, b TopPath) int {
		return cmp.Or(cmp.Compare(b.Reads+b.Writes, a.Reads+a.Writes), cmp.Compare(a.Path, b.Path))
	})
	return list[:min(len(list), maxTop)], p.others
}
