package coretest

import (
	"encoding/binary"
	"fmt"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"github.com/grove-coordination/grove/core/coretest/probe"
)

// This file reports what a process writes and applies to the ledger, and delays its writes.

var _ probe.Probe = (*process)(nil)

// Keys in a node's meta store.
const (
	termKey = "CurrentTerm"
	voteKey = "GroveVote" // the term in 8 bytes, and the candidate
)

// takeTurn waits until the process has no other write to a file, and returns the function that ends the turn.
func (p *process) takeTurn(f file) (end func()) {
	p.writing[f] <- struct{}{}
	return func() { <-p.writing[f] }
}

// Opened implements probe.Probe.
func (p *process) Opened(log raft.LogStore) {
	var entries []*raft.Log
	first, _ := log.FirstIndex() // an entry that cannot be read counts as lost
	last, _ := log.LastIndex()
	for index := max(first, 1); index <= last; index++ {
		if entry := new(raft.Log); log.GetLog(index, entry) == nil {
			entries = append(entries, entry)
		}
	}
	p.ledger.opened(p.id, entries, p.disk.synced())
}

// Append implements probe.Probe. The disk says whether the entries are durable, and not the node.
func (p *process) Append(entries []*raft.Log, write func([]*raft.Log) error) error {
	defer p.takeTurn(logFile)()
	p.cluster.traps.pass(p, diskWrite{file: logFile, entries: entries})
	err := write(entries)
	if err == nil && !p.dead() {
		p.ledger.wrote(p.id, entries, p.disk.synced())
	}
	return err
}

// Delete implements probe.Probe.
func (p *process) Delete(from, to uint64, write func(from, to uint64) error) error {
	defer p.takeTurn(logFile)()
	if p.waitForDisk(logFile); p.dead() {
		return errNoPower
	}
	p.ledger.deleted(p.id, from, to)
	return write(from, to)
}

// Applied implements probe.Probe.
func (p *process) Applied(entry *raft.Log) {
	if p.dead() {
		return
	}
	if before := p.applied.Swap(entry.Index); entry.Index <= before {
		p.ledger.violates("applied twice: %s applies entry %d after entry %d", p.id, entry.Index, before)
	}
	p.ledger.applies(p.id, entry)
}

// Restored implements probe.Probe.
func (p *process) Restored() { p.applied.Store(0) }

// Captured implements probe.Probe. A node that loads a snapshot applies the entries behind the index in its id.
func (p *process) Captured() func(id string) {
	applied := p.applied.Load()
	return func(id string) {
		var term, index uint64
		if _, err := fmt.Sscanf(id, "%d-%d-", &term, &index); err != nil || index < applied {
			p.ledger.violates("a snapshot has the wrong index: %s of %s has the entries up to %d", id, p.id, applied)
		}
	}
}

// WrapMeta implements probe.Probe.
func (p *process) WrapMeta(store types.MetaStore) types.MetaStore { return &metaStore{store, p} }

// metaStore is the file with the term and the vote of a process. Like bolt, it runs one write at a time.
type metaStore struct {
	types.MetaStore
	process *process
}

// Load implements types.MetaStore. It reports the term with which the node starts.
func (m *metaStore) Load(dir string) (types.PersistentState, error) {
	state, err := m.MetaStore.Load(dir)
	if err != nil {
		return state, err
	}
	term, err := m.GetStable([]byte(termKey))
	if err == nil {
		m.process.ledger.hasTerm(m.process.id, number(term))
	}
	return state, err
}

// CommitState implements types.MetaStore. It takes no time, because raft-wal calls it with a mutex held.
func (m *metaStore) CommitState(state types.PersistentState) error {
	if m.process.dead() {
		return errNoPower
	}
	return m.MetaStore.CommitState(state)
}

// SetStable implements types.MetaStore.
func (m *metaStore) SetStable(key, value []byte) error {
	p := m.process
	defer p.takeTurn(termFile)()
	p.cluster.traps.pass(p, diskWrite{file: termFile, key: string(key)})
	if p.waitForDisk(termFile); p.dead() {
		return errNoPower
	}
	if err := m.MetaStore.SetStable(key, value); err != nil {
		return err
	}
	switch string(key) {
	case termKey:
		p.ledger.hasTerm(p.id, number(value))
	case voteKey:
		p.ledger.voted(p.id, number(value), string(value[8:]))
	}
	return nil
}

// number decodes a number of the meta store; a missing one is 0.
func number(value []byte) uint64 {
	if len(value) < 8 {
		return 0
	}
	return binary.LittleEndian.Uint64(value)
}
