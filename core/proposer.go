package core

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/limits/capacity"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/session/failover"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// proposer puts the records of this server into the log.
type proposer struct {
	id     string // the origin of the records
	log    log
	sender *failover.Sender
	window *capacity.Window // limits the memory of records that are proposed and not applied yet
	lost   atomic.Uint64    // see sdk.Measures
}

func (p *proposer) encode(record *txn.Txn) []byte {
	record.Origin = p.id
	return txn.Append(nil, record)
}

// Propose puts a record into the log as soon as there is room. It does not wait for the commit. If a change of the leader
// loses the record before ctx ends, the sender proposes it again.
func (p *proposer) Propose(ctx context.Context, record txn.Txn) error {
	err := p.ProposeInTerm(ctx, 0, p.encode(&record))
	if err != nil && !errors.Is(err, ctx.Err()) {
		return fmt.Errorf("%w: %w", sdk.ErrNotServing, err)
	}
	return err
}

// ProposeInTerm puts an encoded record into the log as soon as there is room. With a term other than 0, the record counts
// only in that term of this leader.
func (p *proposer) ProposeInTerm(ctx context.Context, term uint64, record []byte) error {
	for {
		room, err := p.offer(term, record, ctx.Done())
		if errors.Is(err, replica.ErrNoLeader) {
			p.lost.Add(1)
		}
		if room == nil {
			return err
		}
		select {
		case <-room:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// offer passes a record to the log unless the window or the log is full, or the leader changes. Then it returns a channel
// that is closed when the caller should try again.
func (p *proposer) offer(term uint64, record []byte, abandoned <-chan struct{}) (room <-chan struct{}, err error) {
	if room := p.window.Enter(record); room != nil {
		return room, nil
	}
	if term == 0 {
		room, err = p.sender.Propose(record, abandoned)
	} else {
		err = p.log.ProposeIn(term, record)
	}
	if err != nil || room != nil {
		p.window.Leave(record)
	}
	if errors.Is(err, replica.ErrBusy) {
		return p.log.Room(), nil
	}
	return room, err
}

// try proposes a small record of the server itself. It bypasses the window, and fails if the log is full.
func (p *proposer) try(record txn.Txn) error { return p.log.Propose(p.encode(&record)) }

// TryInTerm works like try, for a record that counts only in the given term of this leader.
func (p *proposer) TryInTerm(term uint64, record txn.Txn) error {
	return p.log.ProposeIn(term, p.encode(&record))
}

// ForgetPending empties the window, because the records in it may be lost.
func (p *proposer) ForgetPending() { p.window.Clear() }

// allowedSilence returns how long a member may be silent before an election begins, or 0 for the default. Libraries copy a
// large write without interruption, which holds up the heartbeats; see package bulk.
func allowedSilence(maxData int) time.Duration {
	if maxData <= replica.MaxRecord {
		return 0
	}
	return 500 * time.Millisecond * time.Duration(min(maxData, 4*replica.MaxRecord)) / replica.MaxRecord
}

// announcer proposes what the replicated state must know about this server, until it does. A record that is lost is proposed
// again at the next tick.
type announcer struct {
	choreBase
	address       string // Config.Clients
	publishes     bool   // Config.PublishClients
	foundingLevel func() uint64
}

func (a *announcer) announce() {
	a.announceTerm()
	a.announceAddress()
}

// announceTerm begins the epoch of this leader's term even if no client writes. After a restore, clients that have seen
// newer data cannot connect before that.
func (a *announcer) announceTerm() {
	term := a.leadership.OwnTerm()
	if term != 0 && !store.Get(a.store, func(s *fsm.State) bool { return s.InTerm(term) }) {
		_ = a.proposer.TryInTerm(term, txn.Txn{Kind: txn.Continue})
	}
}

// announceAddress tells the cluster where clients reach this server. A server without such an address withdraws the one that
// it announced before.
func (a *announcer) announceAddress() {
	level := a.store.Level()
	if uint64(level) < a.foundingLevel() { // at the lower level, a new cluster would publish the address for a moment
		return
	}
	if a.leadership.NotServing() != nil || !store.Get(a.store, a.addressDiffers) {
		return
	}
	record := txn.Txn{Kind: txn.Announce, Clients: a.address}
	if a.publishesAt(level) {
		record.Kind = txn.Publish
	}
	_ = a.proposer.try(record)
}

func (a *announcer) publishesAt(level feature.Level) bool {
	return a.publishes && level.Has(feature.PublishedClients)
}

func (a *announcer) addressDiffers(s *fsm.State) bool {
	if !s.IsMember(a.id) {
		return false
	}
	announced, ok := s.Roster.Announced(a.id)
	if a.address == "" {
		return ok
	}
	return announced != a.address || s.Roster.Publishes(a.id) != a.publishesAt(s.Level)
}

// Sync implements sdk.Host with raft's read index. Without a leader it waits until ctx ends or an outage begins.
func (n *Node) Sync(ctx context.Context) error {
	err := n.log.Sync(ctx)
	if err != nil && err != ctx.Err() {
		return fmt.Errorf("%w: %w", sdk.ErrNotServing, err)
	}
	return err
}

// newMark returns a record that differs from all others, and that Apply ignores: the sync of no session.
func newMark() []byte {
	op := sdk.Op{Kind: sdk.OpSync, Path: fmt.Sprintf("/%x", rand.Uint64())}
	return txn.Append(nil, &txn.Txn{Kind: txn.Write, Op: op})
}
