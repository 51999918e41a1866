package coretest

import (
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// ledger knows what every node has on its disk and has applied. It checks the invariants of the replication at each event:
//
//   - an applied entry is on the disks of a majority, and a disk keeps it;
//   - all nodes apply the same entry at an index, and entries of the same index and term are equal;
//   - the term of a node never decreases, and the node has one vote in a term;
//   - a term has one leader.
type ledger struct {
	mu         sync.Mutex // guards all below
	disks      map[string]*record
	lost       map[string]*record // disks that nodes have lost: an entry on them counted when it was committed
	written    map[position]entry
	applied    map[uint64]entry
	damaged    string   // the node that may lack entries at its next start
	voters     []string // of the newest member list that was applied
	leaders    Terms
	twoLeaders error
	broken     []error
	onBroken   func(error) // called at once with each of the first violations
}

// record is what one node has on its disk.
type record struct {
	durable   map[uint64]entry // by index
	ruined    map[uint64]entry // durable entries that damage has taken: the node votes as if it had them
	unsynced  []entry
	hadLog    bool
	term      uint64
	voteTerm  uint64
	candidate string
}

type position struct{ index, term uint64 }

// entry is what the ledger keeps of an entry of the log.
type entry struct {
	position
	sum    uint32
	voters []string // nil unless the entry is a member list
}

func entryOf(log *raft.Log) entry {
	e := entry{position: position{log.Index, log.Term}, sum: crc32.ChecksumIEEE(log.Data)}
	if log.Type == raft.LogConfiguration {
		for _, s := range raft.DecodeConfiguration(log.Data).Servers {
			if s.Suffrage == raft.Voter {
				e.voters = append(e.voters, string(s.ID))
			}
		}
	}
	return e
}

func (e entry) equals(other entry) bool { return e.position == other.position && e.sum == other.sum }

func (r *record) has(e entry) bool { return r != nil && r.durable[e.index].equals(e) }

func newLedger() *ledger {
	return &ledger{
		disks: make(map[string]*record), lost: make(map[string]*record), written: make(map[position]entry),
		applied: make(map[uint64]entry), leaders: make(Terms), onBroken: func(error) {},
	}
}

// maxViolations is how many violations the ledger keeps. The later ones mostly follow from the first.
const maxViolations = 5

// violated notes a broken invariant. The caller holds mu.
func (l *ledger) violated(format string, args ...any) {
	if len(l.broken) < maxViolations {
		err := fmt.Errorf(format, args...)
		l.broken = append(l.broken, err)
		l.onBroken(err)
	}
}

// violates notes a broken invariant that the caller has checked.
func (l *ledger) violates(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.violated(format, args...)
}

// report has the ledger call a function with the violations so far, and with each later one.
func (l *ledger) report(to func(error)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.onBroken = to
	for _, err := range l.broken {
		to(err)
	}
}

// disk returns the record of a node. The caller holds mu.
func (l *ledger) disk(node string) *record {
	if l.disks[node] == nil {
		l.disks[node] = &record{durable: make(map[uint64]entry), ruined: make(map[uint64]entry)}
	}
	return l.disks[node]
}

// forget notes that a node has lost its disk.
func (l *ledger) forget(node string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lost[node] = l.disks[node]
	delete(l.disks, node)
}

// damages notes that the files of a node are damaged; "" for those of none.
func (l *ledger) damages(node string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.damaged = node
}

// opened notes the log with which a node starts. It may have more entries than were synced.
func (l *ledger) opened(node string, log []*raft.Log, synced bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.disk(node)
	missing := maps.Clone(r.durable)
	r.unsynced = nil
	for _, found := range log {
		if e := entryOf(found); r.has(e) {
			delete(missing, e.index)
		} else {
			r.unsynced = append(r.unsynced, e)
		}
	}
	if l.damaged == node {
		l.damaged = ""
		maps.Copy(r.ruined, missing)
		maps.DeleteFunc(r.durable, func(index uint64, _ entry) bool { return missing[index].index != 0 })
	} else if len(missing) > 0 {
		l.violated("a durable entry is lost: %s starts without the entries %v", node, slices.Sorted(maps.Keys(missing)))
	}
	if synced {
		r.sync()
	}
}

// wrote notes entries that a node has appended to its log, and whether its disk has synced everything.
func (l *ledger) wrote(node string, log []*raft.Log, synced bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.disk(node)
	for _, appended := range log {
		e := entryOf(appended)
		if other, ok := l.written[e.position]; ok && !other.equals(e) {
			l.violated("two entries for one index: %s writes another entry %d of term %d than a node before it", node, e.index, e.term)
		}
		l.written[e.position] = e
		r.unsynced = append(r.unsynced, e)
	}
	if synced {
		r.sync()
	}
}

func (r *record) sync() {
	for _, e := range r.unsynced {
		r.durable[e.index], r.hadLog = e, true
	}
	r.unsynced = nil
}

// deleted notes that a node deletes a range of its log.
func (l *ledger) deleted(node string, from, to uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.disk(node)
	inRange := func(e entry) bool { return from <= e.index && e.index <= to }
	maps.DeleteFunc(r.durable, func(_ uint64, e entry) bool { return inRange(e) })
	r.unsynced = slices.DeleteFunc(r.unsynced, inRange)
}

// applies checks an entry that a node applies. Only the first node that applies it needs the majority in the logs, because
// snapshots replace the entry afterwards.
func (l *ledger) applies(node string, log *raft.Log) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := entryOf(log)
	if first, ok := l.applied[e.index]; ok {
		if !first.equals(e) {
			l.violated("two entries for one index: %s applies entry %d of term %d, and a node has applied another one of term %d",
				node, e.index, e.term, first.term)
		}
		return
	}
	if holders := l.holders(e); !l.committed(e, holders) {
		l.violated("applied without a majority: %s applies entry %d of term %d, which is on the disks of %v; the voters are %v",
			node, e.index, e.term, holders, l.voters)
	}
	l.applied[e.index] = e
	if e.voters != nil {
		l.voters = e.voters
	}
}

// holders returns the nodes on whose disks an entry is durable. The caller holds mu.
func (l *ledger) holders(e entry) (nodes []string) {
	for node, r := range l.disks {
		if r.has(e) || r.ruined[e.index].equals(e) || l.lost[node].has(e) {
			nodes = append(nodes, node)
		}
	}
	for node, r := range l.lost {
		if l.disks[node] == nil && r.has(e) {
			nodes = append(nodes, node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// committed reports whether the holders of an entry are a majority of the voters. A leader counts by the newest member list
// in its log, so a list from the entry on counts too. The caller holds mu.
func (l *ledger) committed(e entry, holders []string) bool {
	if isMajority(holders, l.voters) {
		return true
	}
	for _, node := range holders {
		for _, later := range l.disk(node).durable {
			if later.index >= e.index && isMajority(holders, later.voters) {
				return true
			}
		}
	}
	return false
}

func isMajority(nodes, voters []string) bool {
	count := 0
	for _, node := range nodes {
		if slices.Contains(voters, node) {
			count++
		}
	}
	return 2*count > len(voters)
}

// hasTerm checks the term that a node has stored, or with which it starts. A node without a log may set it back: it does
// that when it was killed while it founded the cluster.
func (l *ledger) hasTerm(node string, term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.disk(node)
	if term < r.term && r.hadLog {
		l.violated("a term decreases: %s goes from term %d to %d", node, r.term, term)
	}
	r.term = term
}

// voted checks a vote that a node has stored.
func (l *ledger) voted(node string, term uint64, candidate string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.disk(node)
	if term < r.voteTerm || term == r.voteTerm && candidate != r.candidate {
		l.violated("two votes: %s votes for %s in term %d, and has voted for %s in term %d", node, candidate, term, r.candidate, r.voteTerm)
	}
	r.voteTerm, r.candidate = term, candidate
}

// elected checks the winner of an election.
func (l *ledger) elected(node string, term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.leaders.Note(term, node); err != nil {
		l.twoLeaders = errors.Join(l.twoLeaders, err)
		l.violated("two leaders: %w", err)
	}
}

// elections returns an error if two nodes have won in one term, or if no node has won at all.
func (l *ledger) elections() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.leaders) == 0 {
		return errors.New("nobody was elected, or nobody said so")
	}
	return l.twoLeaders
}
