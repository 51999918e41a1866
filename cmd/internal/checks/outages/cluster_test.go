//go:build slow

package outages

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/sdk"
)

// patience is the time after which a wait counts as hanging.
const patience = 2 * time.Minute

var quiet = slog.New(slog.DiscardHandler)

func TestMain(m *testing.M) {
	replica.SlowDown(6) // a busy machine must cause no election
	m.Run()
}

// member is a node with a disk that can fill up, and memory that can fail.
type member struct {
	*core.Node
	id    string
	addr  string
	dir   string
	disk  fillableDisk
	close func() error
	decay atomic.Pointer[byte] // changes after the next comparison of the data, when no goroutine reads it
}

// Write takes the log of the member.
func (m *member) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("all voting members have the same data")) {
		if b := m.decay.Swap(nil); b != nil {
			*b++
		}
	}
	return len(line), nil
}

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

// trio is a cluster of three.
type trio struct {
	sick      *member
	others    []*member
	snapshots sync.RWMutex // no member finishes a snapshot while it is locked
}

// openTrio starts a cluster. With realDisk, the first of the others keeps its log in files, which a rescue needs.
func openTrio(t *testing.T, realDisk bool) *trio {
	c := new(trio)
	listeners := []net.Listener{listen(t), listen(t), listen(t)}
	var list []cluster.Member
	for i, l := range listeners {
		list = append(list, cluster.Member{ID: fmt.Sprint("n", i), Addr: l.Addr().String()})
	}
	for i, l := range listeners {
		m := &member{id: list[i].ID, addr: list[i].Addr, dir: t.TempDir(), disk: fillableDisk{Disk: disktest.New()}}
		cfg := core.Config{
			ID: m.id, Dir: m.dir, Members: list, PeerListener: l, Disk: &m.disk, SegmentSize: 1 << 20,
			Compare: time.Second, LeaveTime: time.Second, MaxTimeout: 3 * patience,
			Logger: slog.New(slog.NewTextHandler(m, &slog.HandlerOptions{Level: slog.LevelDebug})),
			Timings: core.Timings{Snapshot: func(time.Duration) {
				c.snapshots.RLock()
				defer c.snapshots.RUnlock()
			}},
		}
		if realDisk && i == 1 {
			cfg.Disk, cfg.MinFree = nil, 80<<20
		}
		node, err := core.Open(cfg)
		check(t, err)
		m.Node, m.close = node, sync.OnceValue(node.Close)
		t.Cleanup(func() { check(t, m.close()) })
		c.others = append(c.others, m)
	}
	c.sick, c.others = c.others[0], c.others[1:]
	eventually(t, func() error {
		if level := c.sick.Level(); level != core.FeatureLevel {
			return fmt.Errorf("the feature level is %d", level)
		}
		return nil
	})
	return c
}

// do repeats an operation of a superuser until it succeeds.
func (m *member) do(t *testing.T, op sdk.Op) (result sdk.Result) {
	t.Helper()
	caller := sdk.NewReopeningCaller(m.Node, sdk.Login{Identities: []sdk.Identity{sdk.Super}})
	defer caller.Close()
	eventually(t, func() (err error) {
		result, err = caller.Do(t.Context(), op)
		return err
	})
	return result
}

func listen(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	return l
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func eventually(t *testing.T, try func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for err := try(); err != nil; err = try() {
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			t.Fatal(err)
		}
	}
}
