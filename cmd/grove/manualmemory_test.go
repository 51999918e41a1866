package main

import (
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/grove-coordination/grove/cmd/internal/system/memlimit"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/wire"
)

// TestLimitsByMemory generates the numbers in the tables that have a column for each size of member.
func TestLimitsByMemory(t *testing.T) {
	sizes := []int64{512 << 20, 2 << 30, 4 << 30, 8 << 30}
	cells := map[string]string{"Memory limit of a member": " 512 MiB | 2 GiB | 4 GiB | 8 GiB |"}
	for _, size := range sizes {
		for name, value := range limitsByMemory(t, size) {
			cells[name] += " " + value + " |"
		}
	}
	pages := map[string]string{"limits": pageSource(t, "limits"), coreDesign: pageSource(t, coreDesign)}
	for name, values := range cells {
		row := regexp.MustCompile(fmt.Sprintf(`(?m)^(\| %s \|)([^|\n]*\|){%d}`, regexp.QuoteMeta(name), len(sizes)))
		if !row.MatchString(pages["limits"] + pages[coreDesign]) {
			t.Errorf("neither limits.md nor core/DESIGN.md has a row %q with %d sizes", name, len(sizes))
		}
		for page, text := range pages {
			pages[page] = row.ReplaceAllString(text, "${1}"+values)
		}
	}
	for page, text := range pages {
		expectPageText(t, page, text)
	}
}

// idleRuntime is a memlimit.Runtime with an empty heap.
type idleRuntime struct{}

func (idleRuntime) GivenLimit() int64     { return 0 }
func (idleRuntime) SetLimit(int64)        {}
func (idleRuntime) Heap() (int64, uint64) { return 0, 0 }
func (idleRuntime) Collect()              {}

// limitsByMemory returns the limits of a member with a memory limit, by the first cell of their rows. It calls the server's
// code where that is exported. It repeats each other formula, and fails if the source no longer has that formula.
func limitsByMemory(t *testing.T, limit int64) map[string]string {
	watch := func(nats bool) *memlimit.Watcher {
		return memlimit.New(memlimit.Config{
			Limit: limit, NATS: nats, Root: fstest.MapFS{}, Runtime: idleRuntime{}, Logger: slog.New(slog.DiscardHandler),
		})
	}
	as := func(value int64, dir string, formulas ...string) int64 {
		for _, formula := range formulas {
			if !packageHas(t, dir, formula) {
				t.Errorf("%s no longer has %q: correct the formula in this test", dir, formula)
			}
		}
		return value
	}
	count := func(n int64) string { return readable(fmt.Sprint(n)) }
	size := func(bytes int64) string { return count((bytes+1<<19)>>20) + " MiB" }

	member := watch(true)
	capacity, nats := member.Budget(0).Steady, member.NATSLimit()
	clients := as(limit/4, "core", "budget.New(cmp.Or(cfg.ClientMemory, n.memory.own.Load().Limit/4")
	client := budget.New(clients).ClientLimit()
	read := as(capacity/2*5-capacity, "core", "capacity/2*5-min(g.gate.Data(), capacity)")
	past := as(capacity/4, "core/internal/revisions", "min(k.cfg.Capacity/4")
	const connected, holdings = "core/internal/gate", "core/internal/holdings"
	sessions := as(clients/(32<<10), connected, "connectedBytes = 32 << 10", "max(clientMemory/connectedBytes, minConnected)")
	return map[string]string{
		"All data (the capacity)":     size(capacity),
		"Capacity with NATS disabled": size(watch(false).Budget(0).Steady),
		"Reserve":                     size(as(capacity/10, "core/internal/storage", "reserveShare = 10")),
		"Leases of a user":            size(as(capacity/10, holdings, "UserShare = 10")),
		"Leases of a group of users":  size(as(capacity/2, holdings, "GroupShare = 2")),
		"Change log in memory":        size(member.FitFeed(feed.Default().Bytes)),
		"Instances of all modules":    size(int64(member.InstanceBytes())),
		"Largest possible write":      size(as(min(limit/16, wire.HighestFrameLimit), "core/internal/gate", "copies = 16")),

		"Memory for all clients":              size(clients),
		"Memory for one client":               size(client),
		"Memory for all watches":              size(as(clients/4*3, "sdk/budget", "return b.limit / 4 * 3")),
		"Large requests and replies together": size(as(read/3, "core", "math.MaxInt64)) / 3")),
		"New sessions of a user":              count(as(limit/64/(32<<10), connected, "smallShare = 64")),
		"Reconnecting sessions of a user":     count(as(sessions+sessions/2, connected, "share+share/2")),

		"Calls and watchers of a connection":            size(as(client/2, "adapters/etcd/internal/client", "limit := c.all.budget.ClientLimit() / 2")),
		"Watchers and streams of all users":             size(as(clients/4*3, "adapters/etcd/internal/client", "memory.Limit()/4*3")),
		"One reply":                                     size(as(min(2*clients, read), "adapters/etcd/internal/client", "min(2*c.all.budget.Limit()")),
		"Changed keys in a read at an earlier revision": size(as(past/2*5, "core/internal/revisions", "pastRoom() / 2 * 5")),
		"Revision index in memory": size(as(min(capacity/16, 64<<20), "core/internal/revisions",
			"indexPerCapacity = 16", "maxIndexMemory = 64 << 20")),

		"Memory set aside for NATS": size(as(min(limit/4, 512<<20), "cmd/internal/system/memlimit",
			"min(b.limit/4, mostNATS)", "mostNATS = 512 * mib")),
		"Account streams in the cluster": count(as(min(limit/(8<<20), access.MaxStreams), "core", "limitPerStream = 8 << 20")),
		"Account streams of a user": count(as(min(limit/(128<<20)-1, access.MaxAccountStreams), "core",
			"limitPerBusyStream = 128 << 20", "limit/limitPerBusyStream-1")),
		"Subjects of the shared stream":   size(as(nats/2, "adapters/nats", "sharedSubjectShare = 2")),
		"Subjects of an account stream":   size(as(nats/8, "adapters/nats", "accountSubjectShare = 8")),
		"Subjects of all account streams": size(as(nats/4, "adapters/nats", "allAccountsSubjectShare = 4")),
		"Unread messages of all clients":  size(as(nats/2, "adapters/nats/internal/embedded", "debug.SetMemoryLimit(-1)/2")),
		"Replies to accounts":             size(as(nats/8, "adapters/nats/internal/replies", "debug.SetMemoryLimit(-1)/8")),

		"One delete in the change log":         size(feed.Room(feed.Limits{Capacity: capacity}, capacity)),
		"One delete that a rule validates":     size(feed.Room(feed.Limits{Capacity: capacity}, capacity)),
		"One transaction for NATS or a plugin": size(limit / memlimit.FeedShare),
	}
}
