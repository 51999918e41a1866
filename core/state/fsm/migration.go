package fsm

import (
	"errors"
	"io"
	"maps"
	"slices"
)

// Phase says how far the migration from a ZooKeeper ensemble is. Snapshots contain the numbers, so they never change.
type Phase uint8

// The phases, in their order.
const (
	PhaseNone      Phase = iota // there is no migration
	PhaseCopying                // the cluster copies the ensemble's data, or waits for its leader
	PhaseFollowing              // the cluster has a copy, and applies the ensemble's transactions
	PhaseStopped                // the ensemble has stopped, and the cluster has all that it committed
	PhaseFinishing              // the operator has asked to finish: the leader proposes what it has received, and then StepServe
	PhaseServing                // the cluster serves clients; sessions have the passwords that ZooKeeper would give them
	PhaseClosed                 // new sessions get random passwords, and older ones get one when their clients resume them
)

// String returns the phase as one word.
func (p Phase) String() string {
	return [...]string{"none", "copying", "following", "stopped", "finishing", "serving", "closed"}[p]
}

// MaxAddresses limits the length of Migration.From and of Migration.Voters, in bytes.
const MaxAddresses = 4 << 10

// Migration is the replicated state of a migration. Package migrate proposes the records that change it.
type Migration struct {
	Phase  Phase
	From   string // the addresses of the ensemble's quorum ports
	Voters string // the addresses at which the ensemble's voters elect their leader; "" if unknown
	Next   uint64 // the sequence number of the leader's next record; the upper 32 bits count the operator's starts

	epoch   int64            // of the latest known leader of the ensemble
	renewed map[int64]uint32 // by session: the epoch in which it got a random password; see passwords.go
}

// Errors that say why the cluster serves only read-only clients.
var (
	ErrCopying   = errors.New("this cluster copies the data of a ZooKeeper ensemble")
	errFollowing = errors.New("this cluster follows a ZooKeeper ensemble, and serves only clients that connect read-only until 'grove migrate finish'")
)

// Follows reports whether the data belongs to the ensemble, so that only the ensemble's transactions change it.
func (m Migration) Follows() bool { return PhaseCopying <= m.Phase && m.Phase <= PhaseFinishing }

// Starts returns how often the operator has started the migration.
func (m Migration) Starts() uint64 { return m.Next >> 32 }

// Refusal returns why the cluster serves only read-only clients, or nil if it serves all.
func (m Migration) Refusal() error {
	switch {
	case m.Phase == PhaseCopying:
		return ErrCopying
	case m.Follows():
		return errFollowing
	}
	return nil
}

// markRenewed records that a session got a random password in an epoch.
func (m *Migration) markRenewed(id int64, epoch uint32) {
	if m.renewed == nil {
		m.renewed = make(map[int64]uint32)
	}
	m.renewed[id] = epoch
}

// appendTo appends the migration to a snapshot: phase, sequence number, epoch, the lengths of the two lists of addresses and
// the number of renewed sessions; then the addresses; then the id and the epoch of each renewed session.
func (m *Migration) appendTo(dst []byte) []byte {
	dst = appendNumbers(dst, int64(m.Phase), int64(m.Next), m.epoch, int64(len(m.From)), int64(len(m.Voters)), int64(len(m.renewed)))
	dst = append(append(dst, m.From...), m.Voters...)
	for _, id := range slices.Sorted(maps.Keys(m.renewed)) {
		dst = appendNumbers(dst, id, int64(m.renewed[id]))
	}
	return dst
}

// readMigration reads what appendTo wrote.
func readMigration(r io.Reader) (m Migration, err error) {
	head, err := readNumbers(r, 6)
	if err != nil {
		return m, err
	}
	phase, from, voters, renewed := uint64(head[0]), uint64(head[3]), uint64(head[4]), uint64(head[5])
	if phase > uint64(PhaseClosed) || from > MaxAddresses || voters > MaxAddresses {
		return m, errors.New("the snapshot is damaged")
	}
	addresses := make([]byte, from+voters)
	if _, err := io.ReadFull(r, addresses); err != nil {
		return m, err
	}
	m = Migration{Phase: Phase(phase), Next: uint64(head[1]), epoch: head[2], From: string(addresses[:from]), Voters: string(addresses[from:])}
	for range renewed {
		session, err := readNumbers(r, 2)
		if err != nil {
			return m, err
		}
		m.markRenewed(session[0], uint32(session[1]))
	}
	return m, nil
}
