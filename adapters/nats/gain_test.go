package nats_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/sleep"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// openShop returns a cluster without NATS. Ann reads /shop/jobs, and the roles more and rest read the two other subtrees.
func openShop(t *testing.T) *teams {
	o := openWithoutTeams(t, feed.Limits{})
	o.addTeam("ann", "shop")
	for _, name := range []string{"jobs", "more", "rest"} {
		o.write("/shop/"+name+"/a", "old")
		o.do(access.Request{Do: access.AddRole, Name: name, Grants: readsOf("/shop/" + name)})
	}
	o.give("ann", "jobs")
	o.take("ann", "shop.owner")
	o.setStream("ann", "/shop")
	return o
}

func (o *teams) serveAs(host sdk.Host, dir string) {
	o.adapter = start(o.t, host, []string{"feed", "read", "as:ip", "streams"}, map[string]any{"store_dir": dir, "listen": "127.0.0.1:0"})
	await(o.t, "adapter publishes", o.adapter.publishes)
	o.url, _ = o.adapter.Ready()
}

func TestNewRoleSendsOnlyTheNodesThatItAdds(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openShop(t)
		o.serve(nil)
		ann := o.connect("ann")
		jobs, more := declare(t, ann, "jobs", "grove.*.shop.jobs.>"), declare(t, ann, "more", "grove.*.shop.more.>")
		all := declare(t, ann, "all", "grove.gap", "grove.progress", "grove.*.shop.*.a")
		takes(t, all, "created.shop.jobs.a=old")
		o.write("/shop/jobs/b", "1")
		takes(t, jobs, "created.shop.jobs.a=old", "created.shop.jobs.b=1")
		o.give("ann", "more")
		takes(t, more, "gap.shop.more.%gap=", "snapshot.shop.more.a=old")
		if header := takes(t, all, "gap=").Headers(); header.Get("Grove-Snapshot") != "" {
			t.Errorf("the gap makes a reader discard its copy: %v", header)
		}
		o.write("/shop/jobs/a", "new")
		takes(t, jobs, "changed.shop.jobs.a=new")
		takes(t, all, "snapshot.shop.more.a=old", "progress=", "changed.shop.jobs.a=new")
	})
}

// A program for release 0.6.0 may drop its copy at the gap, and wait for the end marker.
func TestNewRoleSendsAWholeSnapshotToAReaderOfTheEndMarker(t *testing.T) {
	for _, filters := range [][]string{{"grove.snapshot"}, {"grove.>"}, nil} {
		natstest.Run(t, func(t *testing.T) {
			o := openShop(t)
			o.serve(nil)
			ann := o.connect("ann")
			jobs := declare(t, ann, "jobs", "grove.*.shop.jobs.a", "grove.gap")
			takes(t, jobs, "created.shop.jobs.a=old")
			declare(t, ann, "copy", filters...)
			o.give("ann", "more")
			takes(t, jobs, "gap=", "snapshot.shop.jobs.a=old")
		})
	}
}

// interruptedMember stops a snapshot after the node /shop/more.
type interruptedMember struct {
	*core.Node
	hangs atomic.Bool
}

func (m *interruptedMember) SnapshotAs(ctx context.Context, who []sdk.Identity, path string) (sdk.Snapshot, error) {
	snapshot, err := m.Node.SnapshotAs(ctx, who, path)
	return &interruptedSnapshot{Snapshot: snapshot, member: m}, err
}

type interruptedSnapshot struct {
	sdk.Snapshot
	member *interruptedMember
}

func (s *interruptedSnapshot) Next(ctx context.Context, dst []sdk.Change) (int, error) {
	if s.member.hangs.Load() {
		<-ctx.Done()
		return 0, ctx.Err()
	}
	n, err := s.Snapshot.Next(ctx, dst[:1])
	s.member.hangs.Store(n == 1 && dst[0].Path == "/shop/more")
	return n, err
}

func TestNextPublisherFinishesTheAddedNodes(t *testing.T) {
	for _, anotherRole := range []bool{false, true} {
		natstest.Run(t, func(t *testing.T) {
			o, dir := openShop(t), t.TempDir()
			member := &interruptedMember{Node: o.node}
			o.serveAs(member, dir)
			o.write("/shop/jobs/a", "1")
			takes(t, declare(t, o.connect("ann"), "jobs", "grove.*.shop.jobs.>"), "created.shop.jobs.a=old", "changed.shop.jobs.a=1")
			o.give("ann", "more")
			await(t, "the publisher hangs", member.hangs.Load)
			sleep.For(t.Context(), time.Second)
			o.adapter.stop()
			if anotherRole {
				o.give("ann", "rest")
			}
			o.serveAs(o.node, dir)
			ann := o.connect("ann")
			takes(t, declare(t, ann, "more", "grove.snapshot.shop.more.>"), "snapshot.shop.more.a=old")
			if anotherRole {
				takes(t, declare(t, ann, "rest", "grove.snapshot.shop.rest.>"), "snapshot.shop.rest.a=old")
			}
			o.write("/shop/jobs/a", "2")
			takes(t, declare(t, ann, "jobs", "grove.*.shop.jobs.>"), "changed.shop.jobs.a=2")
		})
	}
}

// unawareMember also wakes no caller that waits for a change of the streams.
type unawareMember struct{ *slowMember }

func (m unawareMember) AwaitStreams(ctx context.Context, known uint64) (sdk.Streams, error) {
	if known != 0 {
		<-ctx.Done()
		return sdk.Streams{}, ctx.Err()
	}
	return m.Node.AwaitStreams(ctx, known)
}

func TestAccountStreamSkipsNoChangeOfABrieflyLostRole(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openShop(t)
		member := unawareMember{&slowMember{Node: o.node, resume: make(chan struct{})}}
		o.serveAs(member, t.TempDir())
		worker := declare(t, o.connect("ann"), "worker", "grove.changed.>")
		o.write("/shop/jobs/a", "1")
		takes(t, worker, "changed.shop.jobs.a=1")
		natstest.Settle()
		member.pauses.Store(true)
		o.take("ann", "jobs")
		o.write("/shop/jobs/a", "2")
		sleep.For(t.Context(), time.Second) // the feed has left this change out
		o.give("ann", "jobs")
		close(member.resume)
		o.write("/shop/jobs/a", "3")
		takes(t, worker, "changed.shop.jobs.a=2", "changed.shop.jobs.a=3")
	})
}

// The stream reads the public nodes, and so gains what is left of the removed space.
func TestRemovalOfAnotherSpaceGivesAGapOnlyToItsReaders(t *testing.T) {
	for _, wide := range []bool{false, true} {
		natstest.Run(t, func(t *testing.T) {
			o := openTeams(t, nil)
			o.write("/blue/a", "earlier")
			o.write("/blue/a", "present")
			o.setStream("ann", "/")
			ann := o.connect("ann")
			worker := declare(t, ann, "worker", "grove.*.red.>", "grove.gap")
			if wide {
				declare(t, ann, "wide", "grove.*.*.a", "grove.gap")
			}
			o.write("/red/a", "1")
			takes(t, worker, "created.red.a=1")
			o.do(access.Request{Do: access.RemoveSpace, Name: "blue", Force: true})
			keepsValues(t, ann, "1", "present")
			o.write("/red/a", "2")
			if wide { // the marker has one subject for all consumers
				takes(t, worker, "gap=")
			}
			takes(t, worker, "changed.red.a=2")
		})
	}
}

// A team adds a path, and only then starts the workers for it. The gap tells them to look for the nodes that they lack.
func TestConsumerThatIsDeclaredAfterAGainGetsTheGap(t *testing.T) {
	for _, added := range []string{"/open", "/blue"} { // the space at /blue was removed earlier
		t.Run(added[1:], func(t *testing.T) {
			natstest.Run(t, func(t *testing.T) {
				o := openTeams(t, nil)
				o.write("/open/a", "present")
				o.write("/blue/a", "present")
				o.setStream("ann", "/red")
				ann := o.connect("ann")
				worker := declare(t, ann, "worker", "grove.*.red.>", "grove.gap")
				o.write("/red/a", "1")
				takes(t, worker, "created.red.a=1")
				o.do(access.Request{Do: access.RemoveSpace, Name: "blue", Force: true})
				natstest.Settle()
				o.setStream("ann", "/red", added)
				keepsValues(t, ann, "1", "present")
				takes(t, declare(t, ann, "pool", "grove.created.open.>", "grove.created.blue.>", "grove.gap"), "gap=")
			})
		})
	}
}
