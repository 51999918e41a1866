package replica

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/core/replica/raftlog"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// A running node has everything that it has applied in memory. So it repairs a damaged snapshot or entry by itself: it
// writes a new snapshot, and deletes what that replaces. A follower that needs the deleted entries gets the snapshot.

const (
	scrubStep  = 1 << 20               // bytes that a scrub reads between two pauses
	scrubPause = 50 * time.Millisecond // so it reads 20 MiB a second at most

	maxRepairPause = time.Minute // between two attempts; the first pause is retryRepair
)

// scrubber looks for damage in the data folder, and repairs it. Its two goroutines end when the log is closed.
type scrubber struct {
	interval time.Duration // between two scrubs; 0: none
	raftlog  *raftlog.Logger
	raft     *raftNode
	upkeep   disk.Upkeep
}

// scrub reads the whole folder at intervals.
func (s scrubber) scrub(ctx context.Context) {
	unpaused := 0
	pause := func(bytes int) error {
		if unpaused += bytes; unpaused >= scrubStep {
			sleep.For(ctx, time.Duration(unpaused/scrubStep)*scrubPause)
			unpaused %= scrubStep
		}
		return ctx.Err()
	}
	for s.interval > 0 && sleep.For(ctx, s.interval) {
		if err := s.upkeep.Scrub(pause); err != nil && ctx.Err() == nil {
			s.raftlog.Logger.Warn("the scrub has not read the whole data folder", "error", err)
		}
	}
}

// repair removes the damage that a scrub or another read has found.
func (s scrubber) repair(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.upkeep.Found():
		}
		for pause := retryRepair; !s.tryRepair(ctx); pause = min(2*pause, maxRepairPause) {
			if !sleep.For(ctx, pause) {
				return
			}
		}
	}
}

// tryRepair writes a snapshot unless the newest one is enough, and reports whether all damage is gone.
func (s scrubber) tryRepair(ctx context.Context) bool {
	done, err := s.upkeep.Repair(s.raft.AppliedIndex())
	if !done && err == nil {
		if err = s.raft.writeSnapshot(); err == nil {
			done, err = s.upkeep.Repair(s.raft.AppliedIndex())
		}
	}
	if err != nil && ctx.Err() == nil {
		s.raftlog.WarnSometimes("scrub", "the damage in the data folder is not repaired yet", "error", err)
	}
	return done
}

// Integrity says which damage this node has found in its data folder.
func (l *Log) Integrity() disk.Integrity { return l.store.Upkeep().Integrity() }

// neededEntries is the log as raft reads it. No snapshot can replace a damaged entry that the node has not applied, and
// raft would panic on it. So the node leaves the cluster, and repairs the log when it starts again.
type neededEntries struct {
	*disk.Store
	end  func() raft.Future        // tells raft to shut down
	raft atomic.Pointer[raft.Raft] // nil while raft starts
}

// GetLog implements raft.LogStore. It ends the calling goroutine, which is one of raft's, at such an entry.
func (n *neededEntries) GetLog(index uint64, entry *raft.Log) error {
	err := n.Store.GetLog(index, entry)
	if r := n.raft.Load(); errors.Is(err, disk.ErrDamaged) && r != nil && index > r.AppliedIndex() {
		n.Upkeep().GiveUp(err)
		n.end()
		runtime.Goexit()
	}
	return err
}

// A node that starts and has lost entries to damage looks for them at the other members. Until it has found them it changes
// nothing, because its damaged folder may be the best copy. There are two ways out:
//
//   - A voter has a log that is at least as up to date as this one was. The node drops the damaged part, and the leader
//     sends it the rest as to any follower that is behind. Meanwhile it votes as if it still had the entries
//     (peer/local.go).
//   - Members with shorter or damaged logs fill the gaps, and the node has its whole log again.

const (
	sourceTimeout = 30 * time.Second // for which a node looks for its entries
	sourcePause   = 200 * time.Millisecond
)

// openStore opens the store, and accepts a loss if another member can make up for it.
func openStore(node *Config, port *peer.Port, donor *donor, cfg disk.Config) (*disk.Store, error) {
	store, err := disk.Open(cfg)
	loss, lost := errors.AsType[*disk.Loss](err)
	if !lost {
		return store, err
	}
	search := sourceSearch{port: port, loss: loss, others: otherMembers(node, loss.Members)}
	if len(search.others) == 0 {
		return nil, fmt.Errorf("%w. %s", err, salvageAdvice)
	}
	node.Logger.Error("the data folder is damaged: this node looks for a member that has the lost entries", "error", loss.Cause)
	donor.offer(loss.Remains.From)
	port.SetCluster(loss.Cluster)
	port.ServeOnlyEntries()
	if cfg.Accept = search.run(node.GiveUp); cfg.Accept == nil {
		return nil, fmt.Errorf("within %v no other member has had the entries that this node has lost: "+
			"start the others, and then this node again. %w. %s", sourceTimeout, err, salvageAdvice)
	}
	return disk.Open(cfg)
}

const salvageAdvice = "'grove backup save --salvage' makes a backup of what lies before the damage"

// otherMembers returns all nodes that may be members, by the log and by the configuration.
func otherMembers(cfg *Config, inLog []cluster.Member) []cluster.Member {
	others := slices.Concat(inLog, cfg.Members)
	for _, addr := range cfg.Join {
		others = append(others, cluster.Member{Addr: addr})
	}
	return slices.DeleteFunc(others, func(m cluster.Member) bool { return m.ID == cfg.ID })
}

// sourceSearch looks for the entries that this node has lost.
type sourceSearch struct {
	port   *peer.Port
	loss   *disk.Loss
	others []cluster.Member
}

// run asks all other members until one has the entries, and returns the loss with a known index. It returns nil after
// sourceTimeout, or when giveUp is closed.
func (s *sourceSearch) run(giveUp <-chan struct{}) *disk.Loss {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), sourceTimeout*slowdown)
	defer cancel()
	found := make(chan *disk.Loss, len(s.others))
	for _, m := range s.others {
		asking.Go(func() {
			for pause := time.Duration(0); sleep.For(ctx, pause); pause = sourcePause {
				if loss := s.ask(ctx, m); loss != nil {
					found <- loss
					return
				}
				if s.fillGaps(ctx, m) {
					found <- s.loss
					return
				}
			}
		})
	}
	select {
	case loss := <-found:
		return loss
	case <-giveUp:
	case <-ctx.Done():
	}
	return nil
}

// ask returns the loss with a known index if a member has the entries, and else nil.
func (s *sourceSearch) ask(ctx context.Context, m cluster.Member) *disk.Loss {
	end, err := s.endOf(ctx, m)
	loss := *s.loss
	switch {
	case err != nil:
		return nil
	case loss.Index == math.MaxUint64 && end.leads && end.term >= loss.Term:
		loss.Index = end.index // every entry that the leader needs this node to have
	case end.term < loss.Term || end.term == loss.Term && end.index < loss.Index:
		return nil
	}
	return &loss
}

// fillGaps asks a member for the missing entries, and reports whether the log is whole now.
func (s *sourceSearch) fillGaps(ctx context.Context, m cluster.Member) (whole bool) {
	gaps, _ := s.loss.Remains.Gaps()
	for _, gap := range gaps {
		s.loss.Remains.Fill(s.port.EntriesAt(ctx, m.Addr, gap[0], gap[1]))
	}
	_, whole = s.loss.Remains.Gaps()
	return whole
}

// donor gives entries to members that have lost theirs.
type donor struct {
	source atomic.Pointer[func(from uint64) iter.Seq[*raft.Log]] // set before the port accepts connections
}

func (d *donor) offer(source func(from uint64) iter.Seq[*raft.Log]) { d.source.Store(&source) }

func (d *donor) entries(from uint64) iter.Seq[*raft.Log] { return (*d.source.Load())(from) }

// storedEntries returns the source of an open log. It ends where raft has replaced entries meanwhile, because all that it
// returns must be of one log.
func storedEntries(store *disk.Store) func(from uint64) iter.Seq[*raft.Log] {
	return func(from uint64) iter.Seq[*raft.Log] {
		return func(yield func(*raft.Log) bool) {
			first, _ := store.FirstIndex()
			before := new(raft.Log)
			for index := max(from, first); ; index++ {
				entry, again := new(raft.Log), new(raft.Log)
				if store.GetLog(index, entry) != nil || entry.Term == 0 {
					return
				}
				if before.Index > 0 && (store.GetLog(before.Index, again) != nil || again.Term != before.Term) || !yield(entry) {
					return
				}
				before = entry
			}
		}
	}
}

// logEnd is the last entry of a voter.
type logEnd struct {
	term, index uint64
	leads       bool
}

// logEndFormat is the text of a reply to peer.RequestLogEnd.
const logEndFormat = "%d %t"

// endOf asks a member where its log ends.
func (s *sourceSearch) endOf(ctx context.Context, m cluster.Member) (end logEnd, err error) {
	request := peer.Request{Kind: peer.RequestLogEnd, Cluster: s.loss.Cluster, Member: cluster.Member{ID: m.ID}}
	reply, err := s.port.AskAt(ctx, m, request, peer.QuickReply)
	if err != nil {
		return end, err
	}
	if reply.Kind != peer.Done {
		return end, peer.ErrNoLeader
	}
	end.index = reply.Value
	_, err = fmt.Sscanf(reply.Text, logEndFormat, &end.term, &end.leads)
	return end, err
}

// errLostEntries is why a node does not campaign.
var errLostEntries = errors.New("this node has lost entries to damage, and waits for a leader that has them")

// lacksEntries returns errLostEntries until the node has copied the entries that it has lost.
func lacksEntries(store *disk.Store) error {
	if _, _, lost := store.LostEntries(); lost {
		return errLostEntries
	}
	return nil
}

// cannotLead returns an error while the node lacks entries that it has lost, or its own admission.
func cannotLead(store *disk.Store) error {
	if store.LacksAdmission() {
		return errors.New("this node has not copied the log up to its admission")
	}
	return lacksEntries(store)
}

// noOwnVote keeps a node that has lost entries from voting for itself. Raft then gives up its campaign.
type noOwnVote struct {
	raft.StableStore
	self []byte // as raft names this node in a vote
	lost func() error
}

// Set implements raft.StableStore.
func (s noOwnVote) Set(key, value []byte) error {
	if err := s.lost(); err != nil && string(key) == lastVoteKey && slices.Equal(value, s.self) {
		return err
	}
	return s.StableStore.Set(key, value)
}
