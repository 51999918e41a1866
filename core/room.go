package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/backup/migrate"
	"github.com/grove-coordination/grove/core/limits/capacity"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	roomTick      = 250 * time.Millisecond
	exchangeEvery = 5 * time.Second // with a member that answers, while all have room
	exchangeSoon  = time.Second     // otherwise
	downAfter     = 2               // exchanges in a row that fail, until a member counts as down
	diskGrace     = 2 * time.Second // before a pause, in which the others measure disks that fill up together with this one
	troubledAfter = 3 * time.Second // without a leader, so that an ordinary election ends no pause
)

// roomWatcher keeps the gate informed of the disk space and the memory of all members, and tells the log when this node
// pauses. See "Members without room" in core/DESIGN.md.
type roomWatcher struct {
	id         string
	log        log
	memory     *memoryGuard
	gate       *capacity.Gate
	leadership *leadership
	logger     *slog.Logger

	own      atomic.Pointer[capacity.Condition] // never nil
	members  atomic.Pointer[[]sdk.Member]       // of the log: the state of a paused node may have none. Never nil
	hadSpace atomic.Pointer[time.Time]          // when the disk last had enough space; never nil
}

func newRoomWatcher(id string, l log, memory *memoryGuard, leadership *leadership, logger *slog.Logger) *roomWatcher {
	w := &roomWatcher{id: id, log: l, memory: memory, gate: &memory.gate, leadership: leadership, logger: logger}
	w.own.Store(&capacity.Condition{Report: *memory.own.Load(), Troubled: true})
	w.members.Store(new([]sdk.Member))
	w.hadSpace.Store(new(time.Time))
	return w
}

// run watches this node and, on a second goroutine, exchanges conditions with the others, until ctx ends.
func (w *roomWatcher) run(ctx context.Context) {
	var exchanging sync.WaitGroup
	exchanges := make(map[string]*exchange)
	exchanging.Go(func() { everyRoomTick(ctx, func() { w.exchangeAll(ctx, exchanges) }) })
	everyRoomTick(ctx, func() { w.look(ctx) })
	exchanging.Wait()
}

func everyRoomTick(ctx context.Context, do func()) {
	tick := time.NewTimer(sleep.ToNext(roomTick))
	defer tick.Stop()
	for {
		do()
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			tick.Reset(sleep.ToNext(roomTick))
		}
	}
}

// look gives the gate the members and the condition of this node.
func (w *roomWatcher) look(ctx context.Context) {
	w.memory.watch(ctx)
	status := w.log.Status()
	members, own := sdkMembers(status.Members), w.condition(status)
	if now := time.Now(); !own.DiskLow {
		w.hadSpace.Store(&now)
	}
	w.members.Store(&members)
	w.own.Store(&own)
	w.gate.SetMembers(members)
	w.gate.SetCondition(w.id, own)
}

// condition returns the condition of this node.
func (w *roomWatcher) condition(status replica.Status) capacity.Condition {
	trouble, serves := w.log.Trouble(), w.leadership.NotServing() == nil
	c := capacity.Condition{
		Report: *w.memory.own.Load(), DiskLow: status.LowSpace, Paused: isPause(trouble), Halted: trouble == replica.LittleMemory,
	}
	if least := w.memory.cfg.MinFree; trouble == replica.LittleSpace && status.FreeBytes-least < least/16 {
		c.DiskLow = true // or the first entries would make it pause again
	}
	c.Broken = status.DiskError != nil || trouble == replica.DiskHangs
	if serves {
		c.Data = w.gate.Data()
	}
	switch {
	case status.DiskError != nil:
		c.Troubled = true
	case c.Paused, trouble == replica.Behind && c.DiskLow: // the others need it, and must not call on the next one meanwhile
	case !serves:
		c.Troubled = trouble != "" || !w.leadership.hasServed.Load() || w.leadership.leaderless() >= question.Scale(w.log, troubledAfter)
	}
	return c
}

// pause implements replica.Config.Pause.
func (w *roomWatcher) pause() replica.Pause {
	p, data := w.gate.Pause(), w.gate.Data()
	pause := replica.Pause{Spare: p.Spare, Overfull: p.Memory || data >= p.StopAt, OwnData: data, ClusterData: p.ClusterData}
	if p.Memory {
		pause.Why = replica.LittleMemory
	} else if p.Disk && time.Since(*w.hadSpace.Load()) >= diskGrace {
		pause.Why = replica.LittleSpace
	}
	return pause
}

// exchange is the last exchange of conditions with one member.
type exchange struct {
	told     capacity.Condition
	at       time.Time
	failures int // in a row
}

// exchangeAll exchanges conditions with each other member for which that is due, and waits for the answers.
func (w *roomWatcher) exchangeAll(ctx context.Context, exchanges map[string]*exchange) {
	members, watchful := *w.members.Load(), w.gate.Watchful()
	var asking sync.WaitGroup
	for _, m := range members {
		if m.ID == w.id {
			continue
		}
		if exchanges[m.ID] == nil {
			exchanges[m.ID] = new(exchange)
		}
		e, own, every := exchanges[m.ID], w.conditionFor(m.ID), exchangeEvery
		if watchful || e.failures > 0 {
			every = exchangeSoon
		}
		if own.Differs(e.told) || time.Since(e.at) >= every {
			asking.Go(func() { w.exchange(ctx, m.ID, own, e) })
		}
	}
	asking.Wait()
	maps.DeleteFunc(exchanges, func(id string, _ *exchange) bool {
		return !slices.ContainsFunc(members, func(m sdk.Member) bool { return m.ID == id })
	})
}

// conditionFor returns what this node tells a member.
func (w *roomWatcher) conditionFor(member string) capacity.Condition {
	c := *w.own.Load()
	c.Spare = w.leadership.OwnTerm() != 0 && w.gate.Spares(member)
	return c
}

func (w *roomWatcher) exchange(ctx context.Context, member string, own capacity.Condition, e *exchange) {
	e.told, e.at = own, time.Now()
	answer, err := question.Ask(ctx, w.log, member, question.Room, append(own.Append(nil), w.id...))
	theirs, _, ok := capacity.ParseCondition(answer)
	if err != nil || !ok {
		e.failures++
		if e.failures >= downAfter {
			w.gate.SetDown(member)
		}
		return
	}
	e.failures = 0
	w.learn(member, theirs)
}

// learn takes the condition of another member, and logs when its pause begins or ends.
func (w *roomWatcher) learn(member string, c capacity.Condition) {
	if member == w.id || !slices.ContainsFunc(*w.members.Load(), func(m sdk.Member) bool { return m.ID == member }) {
		return
	}
	switch before := w.gate.SetCondition(member, c); {
	case c.Paused && !before.Paused:
		w.logger.Warn("a member pauses for lack of disk space or memory", "member", member)
	case before.Paused && !c.Paused:
		w.logger.Info("a member has ended its pause", "member", member)
	}
}

// answer answers question.Room. The body has the capacity.Condition of another member and its id, and the answer has the
// condition of this node.
func (w *roomWatcher) answer(_ context.Context, body []byte) ([]byte, error) {
	theirs, member, ok := capacity.ParseCondition(body)
	if !ok {
		return nil, errors.New("the condition of the member cannot be read")
	}
	w.learn(string(member), theirs)
	return w.conditionFor(string(member)).Append(nil), nil
}

// shortage tells whether the cluster lacks disk space or memory.
type shortage struct {
	memory  *memoryGuard
	minFree uint64 // Config.MinFree
}

// reason returns why the node refuses writes that add data, or "" if it accepts them. The call is cheap.
func (s shortage) reason() string {
	if reason := s.memory.refusal(); reason != "" {
		return reason
	}
	if s.lowSpace() {
		return "little disk space: " + sdk.OnlyDeletes
	}
	return ""
}

// stopsFollowing returns why the cluster has no room for the writes of a ZooKeeper ensemble, or nil.
func (s shortage) stopsFollowing() error {
	if reason := s.memory.refusal(); reason != "" {
		return errors.New(strings.TrimSuffix(reason, sdk.OnlyDeletes) + "the cluster follows the ensemble again when there is more")
	}
	if s.lowSpace() {
		return migrate.ErrNoSpace
	}
	return nil
}

// lowSpace reports whether no majority has disk space.
func (s shortage) lowSpace() bool { return s.memory.gate.LowDisk() }

// isPause reports whether a trouble is a shortage.
func isPause(t replica.Trouble) bool { return t == replica.LittleSpace || t == replica.LittleMemory }

// pauseReason returns why the node has paused.
func (s shortage) pauseReason(t replica.Trouble, log replica.Status) string {
	if t == replica.LittleSpace {
		return fmt.Sprintf("little disk space: %d MiB are free, and it needs %d MiB: %s", log.FreeBytes>>20, (s.minFree+s.minFree/16)>>20, sdk.Paused)
	}
	pause := s.memory.gate.Pause()
	facts := s.memory.ownState(cmp.Or(pause.ClusterData, s.memory.gate.Data())).Facts()
	if !pause.Spare {
		return facts + ": it stores entries without applying them, and " + sdk.OnlyDeletes
	}
	return facts + ": " + sdk.Paused
}

// warnings returns the warnings about the disk and the memory.
func (s shortage) warnings(t replica.Trouble, log replica.Status) []string {
	if isPause(t) {
		return []string{s.pauseReason(t, log)}
	}
	warnings, state := s.spaceWarning(log), s.memory.gate.State()
	if own := s.memory.ownState(state.Data); state.Level == capacity.Enough && own.Limit > 0 && own.Data >= own.Capacity/5*4 {
		return append(warnings, own.Facts()+": beyond that this server pauses")
	}
	if warning := state.Warning(); warning != "" {
		warnings = append(warnings, warning)
	}
	return warnings
}

// spaceWarning tells when the disk will be too full, and when it is.
func (s shortage) spaceWarning(log replica.Status) []string {
	switch free, least, low := log.FreeBytes, s.minFree, s.memory.gate.State().LowDisk; {
	case log.LowSpace && s.lowSpace():
		return []string{fmt.Sprintf("only %d MiB of the disk are free: %s", free>>20, sdk.OnlyDeletes)}
	case low != "":
		return []string{low + " has little disk space, and no majority has enough: " + sdk.OnlyDeletes}
	case free > 0 && free < 2*least && othersHaveMajority(log):
		return []string{fmt.Sprintf("only %d MiB of the disk are free: below %d MiB this server pauses", free>>20, least>>20)}
	case free > 0 && free < 2*least:
		return []string{fmt.Sprintf("only %d MiB of the disk are free: below %d MiB the cluster accepts only deletes", free>>20, least>>20)}
	}
	return nil
}

// othersHaveMajority reports whether the cluster has a quorum without this node.
func othersHaveMajority(log replica.Status) bool {
	voters, others := 0, 0
	for _, m := range log.Members {
		if m.Observer {
			continue
		}
		voters++
		if m.ID != log.ID {
			others++
		}
	}
	return others > voters/2
}
