//go:build slow

package nats

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/sdk"
)

// ensemble is three nodes of a core on loopback, each of which can be closed and opened again.
type ensemble struct {
	t       *testing.T
	dir     string
	members []cluster.Member
	disks   [3]*fillableDisk

	mu    sync.Mutex // guards what follows
	nodes [3]*core.Node
	lives [3]context.Context // end with the nodes
	ends  [3]context.CancelFunc
}

// fillableDisk is a disk that a test can declare full.
type fillableDisk struct {
	*disktest.Disk
	full atomic.Bool
}

func (d *fillableDisk) FreeBytes(string) (uint64, error) {
	if d.full.Load() {
		return 100 << 20, nil
	}
	return 1 << 40, nil
}

func openEnsemble(t *testing.T) *ensemble {
	t.Helper()
	e := &ensemble{t: t, dir: t.TempDir()}
	var listeners [3]net.Listener
	for i := range e.nodes {
		e.disks[i] = &fillableDisk{Disk: disktest.New()}
		var err error
		if listeners[i], err = net.Listen("tcp", ReserveAddress(t)); err != nil {
			t.Fatal(err)
		}
		e.members = append(e.members, cluster.Member{ID: fmt.Sprint("n", i), Addr: listeners[i].Addr().String()})
	}
	for i, l := range listeners {
		e.open(i, l)
	}
	t.Cleanup(func() {
		for i := range e.nodes {
			e.close(i)
		}
	})
	for i := range e.nodes {
		e.serves(i)
	}
	return e
}

func (e *ensemble) open(i int, l net.Listener) {
	e.t.Helper()
	node, err := core.Open(core.Config{
		ID: e.members[i].ID, Dir: filepath.Join(e.dir, e.members[i].ID), Members: e.members, PeerListener: l,
		Feed: feed.Limits{Bytes: 1 << 30, Age: time.Hour}, Logger: quiet, Disk: e.disks[i], SegmentSize: 1 << 20,
	})
	if err != nil {
		e.t.Fatal(err)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.nodes[i] = node
	e.lives[i], e.ends[i] = context.WithCancel(context.Background())
}

func (e *ensemble) close(i int) {
	e.mu.Lock()
	node, end := e.nodes[i], e.ends[i]
	e.nodes[i] = nil
	e.mu.Unlock()
	if end(); node == nil {
		return
	}
	if err := node.Close(); err != nil {
		e.t.Errorf("close %d: %v", i, err)
	}
}

func (e *ensemble) restart(i int) {
	e.t.Helper()
	e.close(i)
	awaitClosed(e.t, e.members[i].Addr)
	l, err := net.Listen("tcp", e.members[i].Addr)
	if err != nil {
		e.t.Fatal(err)
	}
	e.open(i, l)
	e.serves(i)
}

func (e *ensemble) serves(i int) {
	e.t.Helper()
	until(e.t, "node serves", func() bool {
		status, err := e.host(i).Status(e.t.Context())
		return err == nil && status.Serving
	})
}

// leader is the number of the node that leads.
func (e *ensemble) leader() (leader int) {
	e.t.Helper()
	until(e.t, "somebody leads", func() bool {
		for leader = range e.nodes {
			status, err := e.host(leader).Status(e.t.Context())
			if err == nil && status.Serving && status.Role == sdk.RoleLeader {
				return true
			}
		}
		return false
	})
	return leader
}

// host is a node for those who do not mind that it is closed and comes back.
func (e *ensemble) host(i int) sdk.Host { return &inconstant{ensemble: e, i: i} }

// inconstant is a host that is away for a while, and whose feeds end then.
type inconstant struct {
	bareHost
	*ensemble
	i int
}

var errAway = errors.New("the node is away")

func (h *inconstant) node() (*core.Node, context.Context, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.nodes[h.i] == nil {
		return nil, nil, errAway
	}
	return h.nodes[h.i], h.lives[h.i], nil
}

func (h *inconstant) Status(ctx context.Context) (sdk.Status, error) {
	node, _, err := h.node()
	if err != nil {
		return sdk.Status{}, err
	}
	return node.Status(ctx)
}

// AwaitOutage outlasts the node, and reports it as cut off while it is away.
func (h *inconstant) AwaitOutage(ctx context.Context, known sdk.Outage) (sdk.Outage, error) {
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for served, now := time.Now(), known; ; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return known, ctx.Err()
		}
		switch status, _ := h.Status(ctx); {
		case status.Serving:
			now, served = sdk.NoOutage, time.Now()
		case strings.HasSuffix(status.Why, sdk.Paused):
			now = sdk.OutagePaused
		case time.Since(served) >= sdk.OutageDelay:
			now = sdk.OutageCutOff
		}
		if now != known {
			return now, nil
		}
	}
}

func (h *inconstant) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	node, _, err := h.node()
	if err != nil {
		return nil, err
	}
	return node.Open(ctx, login)
}

func (h *inconstant) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	node, life, err := h.node()
	if err != nil {
		return nil, err
	}
	feed, err := node.Follow(ctx, want)
	if err != nil {
		return nil, err
	}
	return &mortalFeed{feed, life}, nil
}

type mortalFeed struct {
	sdk.Feed
	life context.Context
}

func (f *mortalFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(f.life, cancel)()
	n, err := f.Feed.Next(ctx, dst)
	if err != nil && f.life.Err() != nil {
		err = errAway
	}
	return n, err
}

// scribe writes for as long as it may: four changes at once, then one that undoes some. What becomes of a write while nodes
// come and go it does not know; what was committed stands in the feed.
type scribe struct {
	*ensemble
	name    string
	changes *atomic.Int64 // that are known to be committed
	session sdk.Session
}

func (s *scribe) write(ctx context.Context) {
	for i := 0; ctx.Err() == nil; i++ {
		a, b := fmt.Sprintf("/c/%s-%d", s.name, i), fmt.Sprintf("/c/%s %d", s.name, i)
		s.do(ctx, sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{
			{Kind: sdk.OpCreate, Path: a, Data: []byte(a), ACL: sdk.OpenACL()},
			{Kind: sdk.OpCreate, Path: b, ACL: sdk.OpenACL()},
			{Kind: sdk.OpSetData, Path: "/c", Data: []byte(b), Version: sdk.AnyVersion},
			{Kind: sdk.OpSetData, Path: a, Data: []byte("\xff"), Version: sdk.AnyVersion},
		}})
		s.do(ctx, sdk.Op{Kind: sdk.OpDelete, Path: a, Version: sdk.AnyVersion})
	}
	if s.session != nil {
		_ = s.session.Close()
	}
}

// do sends an operation, and reports whether it is known to have succeeded or to have found its node.
func (s *scribe) do(ctx context.Context, op sdk.Op) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for i := 0; s.session == nil; i++ {
		if ctx.Err() != nil {
			return false
		}
		s.session, _ = s.host(i%len(s.nodes)).Open(ctx, sdk.Login{Timeout: 30 * time.Second})
	}
	var reply [1]sdk.Message
	err := s.session.Submit(ctx, 1, &op)
	if err == nil {
		_, err = s.session.Next(ctx, reply[:])
	}
	if err != nil {
		_ = s.session.Close()
		s.session = nil
		return false
	}
	if reply[0].Code == sdk.OK {
		s.changes.Add(int64(max(1, len(op.Ops))))
	}
	return reply[0].Code == sdk.OK || reply[0].Code == sdk.CodeNodeExists
}
