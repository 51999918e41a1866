package cluster

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// voter is the tree as one member sees it.
type voter struct {
	sdk.Host
	id string
}

func (v voter) Status(ctx context.Context) (sdk.Status, error) {
	status, err := v.Host.Status(ctx)
	status.NodeID = v.id
	return status, err
}

// ballot has three members whose servers have stopped for a vote.
type ballot struct {
	t          *testing.T
	members    [3]*Member
	generation int64
}

func (b *ballot) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func openBallot(t *testing.T) *ballot {
	b := &ballot{t: t}
	node, err := core.Open(core.Config{ID: "tree", Dir: t.TempDir(), PeerListener: simtest.Listen(t), Logger: quiet, Disk: disktest.New(), SegmentSize: 1 << 20})
	b.must(err)
	t.Cleanup(func() { _ = node.Close() })
	for status := (sdk.Status{}); !status.Serving; status, _ = node.Status(t.Context()) {
		sleep.For(t.Context(), time.Second)
	}
	ids := []string{"n1", "n2", "n3"}
	b.generation, err = registry{host: node, dir: "/nats"}.beginVote(t.Context(), ids)
	b.must(err)
	for i, id := range ids {
		c := Config{Host: voter{node, id}, TreeDir: "/nats", Log: quiet, Report: func(err error) { t.Error(err) }}
		c.Server.StoreDir = t.TempDir()
		b.members[i] = NewMember(c)
		b.store(i, "obs")
		b.must(b.members[i].dirs.setStopping(b.generation))
	}
	return b
}

// store creates a directory in a member's copy of the stream.
func (b *ballot) store(i int, name string) {
	b.must(os.MkdirAll(filepath.Join(b.members[i].dirs.clustered(), "jetstream/$G/streams/GROVE", name), 0o700))
}

// decide lets some members vote at the same time, and checks what they do with their files.
func (b *ballot) decide(stop bool, members ...int) {
	var voting sync.WaitGroup
	for _, i := range members {
		voting.Go(func() {
			d := b.members[i].dirs
			err := b.members[i].FinishStop(b.t.Context())
			generation, _ := d.generation()
			_, marked := d.stopping()
			if err != nil || d.hasJoined() == stop || (generation == b.generation) != stop || !errors.Is(marked, os.ErrNotExist) {
				b.t.Errorf("member %d: %v; it has its files: %v, and generation %d", i, err, d.hasJoined(), generation)
			}
		})
	}
	voting.Wait()
}

// voteAndCrash lets a member vote, and ends it before the decision.
func (b *ballot) voteAndCrash(i int) {
	ctx, cancel := context.WithTimeout(b.t.Context(), time.Second)
	defer cancel()
	if b.members[i].FinishStop(ctx) == nil {
		b.t.Fatal("one vote has decided")
	}
}

func TestMembersDeleteTheirFilesOnlyIfAllAgree(t *testing.T) {
	for name, story := range map[string]func(*ballot){
		"all agree": func(b *ballot) { b.decide(true, 0, 1, 2) },
		"one has got a consumer at the last moment": func(b *ballot) {
			b.store(2, "obs/worker")
			b.decide(false, 0, 1, 2)
		},
		"one crashes before its vote, and returns": func(b *ballot) {
			b.decide(false, 0, 1)
			b.decide(false, 2)
		},
		"one crashes after its vote, and returns": func(b *ballot) {
			b.voteAndCrash(2)
			b.decide(true, 0, 1)
			b.decide(true, 2)
		},
		"one crashes after its vote, and another refuses": func(b *ballot) {
			b.voteAndCrash(2)
			b.store(0, "obs/worker")
			b.decide(false, 0, 1)
			b.decide(false, 2)
		},
		"a power cut brings the file of the vote back": func(b *ballot) {
			b.decide(true, 0, 1, 2)
			m := b.members[0]
			b.store(0, "obs/worker")
			b.must(errors.Join(m.dirs.setStopping(b.generation), m.FinishStop(b.t.Context())))
			if !m.dirs.hasConsumers() {
				b.t.Error("the member has deleted a consumer of the next generation")
			}
		},
	} {
		t.Run(name, func(t *testing.T) { simtest.Run(t, func(t *testing.T) { story(openBallot(t)) }) })
	}
}
