package coretest

import (
	"fmt"
	"time"

	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/sdk"
)

const (
	capacityBytes = 1 << 20 // of each member of a secured cluster
	fillRoot      = "/filled"
	fillStep      = 200 // keys of one transaction

	historyRemovals = 1000 // the most entries that the deletes of one transaction add to a short history
)

// fillAndDelete fills the store with keys that have a history, and deletes them with one request beside a fault. The
// cluster must have less data then, and accept writes again.
func (x *secured) fillAndDelete(s *script) {
	s.rest()
	const lease = 1
	replies := s.mustDo(put(fillRoot, ""), sdk.Op{Kind: sdk.OpCountRevisions, Path: fillRoot},
		sdk.Op{Kind: sdk.OpGrantLease, Lease: lease, TTL: time.Hour.Milliseconds()})
	s.mustDo(keepRevisions(fillRoot, replies[0].Result.Stat.Czxid), keepHistory(fillRoot))
	keys := s.fill(lease)
	full := s.Node(s.voters[0]).MemoryUse().Data
	x.counts.add(fullStores, 1)

	revoke := sdk.Op{Kind: sdk.OpRevokeLease, Lease: lease}
	ways := append(bulkDeletes(fillRoot), revoke)
	op := ways[s.rand.IntN(len(ways))]
	s.note("%d keys fill the store with %d bytes, and %v deletes them", keys, full, op.Kind)
	sent := make(chan []sdk.Message, 1)
	at, delay := s.victim(), s.between(0, time.Second)
	// The leader soon trims a history that is too long, so only a read right behind the delete shows its entries.
	look := sdk.Op{Kind: sdk.OpExists, Path: history.EntriesRoot}
	time.AfterFunc(delay, func() { sent <- s.onceAs(s.t.Context(), at, asBoss, op, look) })
	s.sleep(0, time.Second)
	s.playSimple()
	if first := <-sent; first == nil || first[0].Code != sdk.OK {
		s.rest()
		if code := s.insist(op).Code; code != sdk.OK && code != sdk.CodeNoNode && code != sdk.CodeNoLease {
			s.t.Fatalf("a delete makes no room: the full store answers %v with %v", op.Kind, code)
		}
	} else if recorded := int(first[1].Result.Stat.NumChildren); recorded > historyRemovals {
		s.t.Fatalf("a delete makes no room: %v of %d keys has left a history of %d nodes", op.Kind, keys, recorded)
	}
	s.rest()
	for _, i := range s.Running() {
		if use := s.Node(i).MemoryUse(); use.Full || use.Data >= full {
			s.t.Fatalf("a delete makes no room: %s had %d bytes before %v, and has %+v", s.Name(i), full, op.Kind, use)
		}
	}
	s.await("a delete makes no room: the cluster refuses writes", func() bool { return s.insist(put(fillRoot+"/room", "")).Code == sdk.OK })
	s.insist(revoke)
}

// fill adds keys with a lease until the cluster refuses them, and returns their number.
func (s *script) fill(lease int64) (keys int) {
	value := make([]byte, 100)
	for ; keys*len(value) < capacityBytes; keys += fillStep {
		steps := make([]sdk.KeyStep, fillStep)
		for i := range steps {
			steps[i] = sdk.KeyStep{Kind: sdk.KeyPut, Span: sdk.KeySpan{Start: fmt.Sprint(bulkKeys, "/", keys+i)}, Data: value, Lease: lease}
		}
		code := s.insist(keysAt(fillRoot, sdk.KeyTxn{Then: steps})).Code
		if code == sdk.CodeSystemError {
			return keys
		}
		must(s.t, code.Err())
	}
	s.t.Fatalf("the capacity does not hold: the cluster has accepted %d keys", keys)
	return keys
}
