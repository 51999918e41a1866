package compound

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/admit/footprint"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/keys"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

const (
	// deleteBytes is about a third of the memory that judging one delete takes, beside its path. So it compares with feed.Room.
	deleteBytes = 512
	// partBytes is the size, by that measure, beyond which the deletes of a write are large.
	partBytes = 1 << 20
)

// Large keeps the judging of large deletes within the memory of a server. They take turns.
type Large struct {
	limits feed.Limits
	turn   chan struct{}
}

// NewLarge returns that of a server.
func NewLarge(limits feed.Limits) *Large { return &Large{limits, make(chan struct{}, 1)} }

// room returns the size of the deletes that the rules can judge at once. The caller holds the state.
func (l *Large) room(s *fsm.State) int64 { return feed.Room(l.limits, s.Tree.Footprint()) }

// begin waits for the turn. Unless it returns a refusal, the caller calls end.
func (l *Large) begin(ctx context.Context) *sdk.Rejection {
	select {
	case l.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return &sdk.Rejection{Op: -1, Code: sdk.CodeOperationTimeout}
	}
}

func (l *Large) end() { <-l.turn }

// tooMany returns the reason to refuse more deletes than the rules can judge at once.
func tooMany(most int64) string {
	return fmt.Sprintf("a rule must judge all deletes at once, and the server has memory for about %d: delete fewer at a time", most)
}

// measureSubtrees returns the size of the subtrees that a write deletes, and a refusal if that exceeds the room.
func (l *Large) measureSubtrees(s *fsm.State, op *sdk.Op) (bytes int64, refusal *sdk.Rejection) {
	for i := range max(len(op.Ops), 1) {
		part := partOf(op, i)
		if part.Kind != sdk.OpDeleteTree && part.Kind != sdk.OpRemoveRecursive {
			continue
		}
		nodes, _ := s.Tree.Extent(part.Path)
		bytes = min(bytes+nodes*deleteBytes, sdk.MaxTransactionNodes*deleteBytes) // the expansion ends there
		if room := l.room(s); bytes > room {
			refusal = &sdk.Rejection{Op: i, Code: sdk.CodeTooLarge, Reason: tooMany(room / deleteBytes)}
			if part.Kind == sdk.OpRemoveRecursive { // ClickHouse then deletes the nodes in portions
				refusal.Code = sdk.CodeNotEmpty
			}
			break
		}
	}
	return bytes, refusal
}

// nextWrites returns the next writes of a cursor, and reports whether it has stopped because their deletes exceed a size.
func nextWrites(rest *keys.Cursor, bytes int64) (writes []keys.Write, more bool) {
	for bytes >= 0 && rest.Next() {
		writes = append(writes, rest.Write)
		if rest.Data == nil {
			bytes -= deleteBytes + int64(len(rest.Key))
		}
	}
	return writes, bytes < 0
}

// tryAll returns the trial of a whole transaction on keys, or nil if its deletes are large.
func tryAll(s *fsm.State, who []sdk.Identity, op *sdk.Op, writes []keys.Write) *trial {
	if slices.ContainsFunc(writes, func(w keys.Write) bool { return w.Last != "" }) {
		rest, more := keys.NewCursor(tree.Keys(s.Tree, sdk.KeyRoot(op.Path)), writes), false
		if writes, more = nextWrites(&rest, partBytes); more {
			return nil
		}
	}
	return try(s, who, op, writes)
}

// judgeLarge works like trial.judge for a transaction that deletes many keys.
func (a Admission) judgeLarge(ctx context.Context, session int64, who []sdk.Identity, op *sdk.Op, writes []keys.Write, pending footprint.Pending) (admit.Verdict, func()) {
	if refusal := a.Large.begin(ctx); refusal != nil {
		return admit.Verdict{Refusal: refusal}, func() {}
	}
	defer a.Large.end()
	rule, version := admit.NeedsWhole(a.Door, keys.Possible(op))
	all := newParts(version)
	for rest, more := keys.NewCursor(nil, writes), true; more; {
		var t *trial
		a.Store.View(func(s *fsm.State) {
			size := int64(partBytes)
			if rule != "" {
				size = a.Large.room(s)
			}
			writes, more = nil, false
			if view := tree.Keys(s.Tree, sdk.KeyRoot(op.Path)); view != nil {
				rest.View = view
				writes, more = nextWrites(&rest, size)
			}
			if rule == "" || !more {
				t = try(s, who, cmp.Or(all.Filled, op), writes)
			}
		})
		if t == nil {
			refusal := &sdk.Rejection{Op: -1, Code: sdk.CodeBadArguments, Validator: rule, Reason: tooMany(int64(len(writes)))}
			return admit.Verdict{Refusal: refusal}, func() {}
		}
		verdict, count := t.judge(ctx, a.Door, session, who, pending)
		if verdict.Refusal != nil || verdict.Early {
			verdict.Guards = nil // they cover only a part
			return verdict, count
		}
		count() // it would keep the part in memory
		all.add(verdict, t.writes)
	}
	return all.verdict(), func() {}
}

// parts joins the admissions of the parts of a transaction. The keys may change between two parts: the first guard covers
// what was judged, so Apply notices that.
type parts struct {
	admit.Verdict
	loose, exact *keys.Digester
}

func newParts(rules int64) *parts {
	verdict := admit.Verdict{Rules: rules, Guards: []txn.Guard{{Kind: txn.GuardWrites}}}
	return &parts{verdict, keys.NewDigester(false), keys.NewDigester(true)}
}

// add takes the admission of the next writes. It keeps only the warnings of the first part that has some.
func (p *parts) add(verdict admit.Verdict, writes []keys.Write) {
	for i := range writes {
		p.loose.Add(&writes[i])
		p.exact.Add(&writes[i])
	}
	if verdict.Guards[0].Kind == txn.GuardKeys {
		p.Guards[0].Kind = txn.GuardKeys
	}
	p.Guards, p.Filled = append(p.Guards, verdict.Guards[1:]...), cmp.Or(verdict.Filled, p.Filled)
	if p.Warned == nil {
		p.Warnings, p.Warned = verdict.Warnings, verdict.Warned
	}
}

// verdict returns the admission of the whole transaction.
func (p *parts) verdict() admit.Verdict {
	p.Guards[0].Path = p.loose.Sum()
	if p.Guards[0].Kind == txn.GuardKeys {
		p.Guards[0].Path = p.exact.Sum()
	}
	return p.Verdict
}
