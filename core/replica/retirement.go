package replica

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/core/replica/raftlog"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// A rescue writes the id of the old cluster into the data directory of the successor. Every node asks the members of its own
// list which clusters are retired, and retires if an answer names its cluster. No request can retire a node, so a server
// that lacks the name and the address of a member has no effect.
//
//	request  RequestRetired, of no cluster; the id is that of the receiver
//	reply    Done: the value is the cluster of the receiver, and the text is its disk.Retired
const (
	retirementInterval = time.Second // between two rounds of questions, and the longest time for the first round
	fullRoundEvery     = 10          // a node with a leader asks all members only in every tenth round
)

// retirement finds out whether a rescue has replaced the cluster of this node.
type retirement struct {
	cfg       *Config
	raftlog   *raftlog.Logger
	raft      *raftNode
	port      *peer.Port
	transport *peer.Transport
	store     *disk.Store
	members   *membership.Node
	changed   signal // the router's

	// Log.open and then run write these.
	known   atomic.Pointer[disk.Retired]
	checked atomic.Bool  // the first round has ended, so this node may lead
	stored  disk.Retired // what the disk has
}

// load reads the list of retired clusters from the disk.
func (r *retirement) load() error {
	list, err := r.store.Retired()
	if err != nil {
		return fmt.Errorf("log: read the retired clusters: %w", err)
	}
	r.stored = list
	r.known.Store(&list)
	r.port.SetRetired(func(id cluster.ID) bool { return r.list().Has(id) })
	return nil
}

func (r *retirement) list() disk.Retired { return *r.known.Load() }

// isRetired reports whether the cluster of this node is retired. Without data, the node has no cluster yet.
func (r *retirement) isRetired() bool { return r.port.RaftAllowed() && r.list().Has(r.port.Cluster()) }

// answer answers peer.RequestRetired.
func (r *retirement) answer(request peer.Request) peer.Reply {
	if request.Member.ID != r.cfg.ID {
		return peer.Reply{Kind: peer.Refused, Text: fmt.Sprintf("this node is %s, and not %s", r.cfg.ID, request.Member.ID)}
	}
	return peer.Reply{Kind: peer.Done, Value: uint64(r.port.Cluster()), Text: string(r.list())}
}

// explainsRefusal reports whether a rescue may be the reason why cluster.join leads to another cluster.
func (r *retirement) explainsRefusal(ctx context.Context) bool {
	if r.list() == "" {
		r.ask(ctx, r.targets(true), peer.QuickReply)
	}
	return r.list() != ""
}

// run asks the other members until this node is retired, or ctx ends.
func (r *retirement) run(ctx context.Context) {
	r.ask(ctx, r.targets(true), r.cfg.Scale.Of(retirementInterval))
	r.checked.Store(true)
	r.changed.send()
	for round := 1; !r.isRetired(); round++ {
		r.save()
		if !sleep.For(ctx, sleep.ToNext(retirementInterval)) {
			return
		}
		r.ask(ctx, r.targets(round == 1 || round%fullRoundEvery == 0), peer.QuickReply)
	}
	r.changed.send()
	r.cfg.Logger.Error("this server serves no clients", "state", string(Retired), "reason", Retired.Error(), "cluster", r.port.Cluster())
	for !r.save() {
		if !sleep.For(ctx, retirementInterval) {
			return
		}
	}
	r.members.Stop()
}

// targets returns the members to ask, at their addresses in the log and in the configuration. Unless all is set, a leader
// asks only the members that do not answer its heartbeats, and a follower with a leader asks no member.
func (r *retirement) targets(all bool) (list []cluster.Member) {
	if !r.port.RaftAllowed() || r.isRetired() {
		return nil
	}
	leader := r.raft.currentLeader()
	for _, m := range slices.Concat(cluster.Members(r.raft.GetConfiguration().Configuration()), r.cfg.Members) {
		m.Observer = false
		follows := leader.isSelf && time.Since(r.transport.Contacts.Of(raft.ServerID(m.ID)).Sent) < retirementInterval
		if (all || leader.id == "" && !follows) && r.raft.isOtherMember(m.ID) && !slices.Contains(list, m) {
			list = append(list, m)
		}
	}
	return list
}

// ask asks several members at once. Its goroutines have ended when it returns.
func (r *retirement) ask(ctx context.Context, members []cluster.Member, within time.Duration) {
	var asking sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, m := range members {
		asking.Go(func() {
			request := peer.Request{Kind: peer.RequestRetired, Member: cluster.Member{ID: m.ID}}
			reply, err := r.port.Ask(ctx, m.Addr, request, within)
			if err != nil || reply.Kind != peer.Done {
				return
			}
			switch told, known, own := disk.Retired(reply.Text), r.known.Load(), r.port.Cluster(); {
			case told.Has(own):
				r.known.Store(&told)
				cancel()
				r.cfg.Logger.Warn("a member reports that a rescue has retired this cluster", "member", m.ID, "address", m.Addr)
			case cluster.ID(reply.Value) == own && *known == "" && told != "": // every member of a successor passes the list on
				r.known.CompareAndSwap(known, &told)
			}
		})
	}
	asking.Wait()
}

// save writes the list if it has changed, and reports whether the disk has it.
func (r *retirement) save() bool {
	if list := r.list(); list != r.stored {
		if err := r.store.SetRetired(list); err != nil {
			r.raftlog.WarnSometimes("retired", "cannot store which clusters are retired", "error", err)
			return false
		}
		r.stored = list
	}
	return true
}
