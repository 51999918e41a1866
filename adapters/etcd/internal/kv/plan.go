package kv

import (
	"context"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// plan holds what a transaction would write at one revision, and which keys have decided that.
type plan struct {
	result  *sdk.KeyResult // of the transaction at that revision
	base    int64          // the revision before it
	writes  []write
	depends []dependency
	reads   bool // the result shows keys that may change without failing a check

	first map[sdk.KeySpan]*sdk.Key // for each span that may matter, its first key or nil
}

// write is a put or the delete of one key.
type write struct {
	key     string
	data    []byte
	lease   int64
	deletes bool
}

// dependency is a part of the keys that must be unchanged when the writes are applied.
type dependency struct {
	span  sdk.KeySpan
	wants sdk.Revisions // of a single key, as for sdk.OpCheckRevision; of a range, not zero if it has a key
}

// newPlan tries a transaction at this member.
func newPlan(ctx context.Context, keys *store.Store, txn *sdk.KeyTxn) (*plan, error) {
	var trial sdk.KeyTxn
	look := func(span sdk.KeySpan) {
		trial.Then = append(trial.Then, sdk.KeyStep{Span: span, Query: sdk.KeyQuery{Limit: 1}})
	}
	look(sdk.KeySpan{Start: "\x00"}) // its result has the revision before the writes
	nested := withPrevious(txn, look)
	trial.Then = append(trial.Then, sdk.KeyStep{Kind: sdk.KeyNested, Txn: nested})
	result, err := read(ctx, keys, &trial, false)
	if err != nil {
		return nil, err
	}
	last := len(result.Steps) - 1
	p := &plan{result: result.Steps[last].Txn, base: result.Steps[0].Revision, first: map[sdk.KeySpan]*sdk.Key{}}
	p.result.Revision, p.result.Zxid = result.Revision, result.Zxid
	for i, done := range result.Steps[:last] {
		if len(done.Keys) > 0 {
			p.first[trial.Then[i].Span] = &done.Keys[0]
		}
	}
	p.dependOn(txn.If)
	eachRun(txn, p.result, p.add)
	switch {
	case slices.ContainsFunc(p.writes, func(w write) bool { return w.lease < 0 }):
		return nil, rpctypes.ErrGRPCLeaseNotFound
	case len(p.writes) > sdk.MaxTransactionNodes:
		return nil, rpctypes.ErrGRPCRequestTooLarge
	}
	return p, nil
}

// withPrevious returns a copy of a transaction whose deletes name their keys. It calls look for the spans that may decide
// what the transaction writes.
func withPrevious(txn *sdk.KeyTxn, look func(sdk.KeySpan)) *sdk.KeyTxn {
	clone := &sdk.KeyTxn{If: txn.If, Then: slices.Clone(txn.Then), Else: slices.Clone(txn.Else)}
	for i := range clone.If {
		look(clone.If[i].Span)
	}
	for _, branch := range [][]sdk.KeyStep{clone.Then, clone.Else} {
		for i := range branch {
			switch step := &branch[i]; {
			case step.Kind == sdk.KeyNested:
				step.Txn = withPrevious(step.Txn, look)
			case step.Kind == sdk.KeyDelete:
				step.Previous = true
				look(step.Span)
			case step.KeepData || step.KeepLease:
				look(step.Span)
			}
		}
	}
	return clone
}

func (p *plan) dependOn(comparisons []sdk.KeyComparison) {
	for i := range comparisons {
		d := dependency{span: comparisons[i].Span}
		switch key := p.first[d.span]; {
		case key == nil:
		case comparisons[i].Field == sdk.KeyCreated: // other writes to the key do not matter
			d.wants.Created = key.Created
		default:
			d.wants.Modified = key.Modified
		}
		p.depends = append(p.depends, d)
	}
}

// add notes a step that has run.
func (p *plan) add(step *sdk.KeyStep, done *sdk.KeyStepResult) {
	p.reads = p.reads || step.Kind == sdk.KeyGet || step.Previous
	switch old := p.first[step.Span]; step.Kind {
	case sdk.KeyNested:
		p.dependOn(step.Txn.If)
	case sdk.KeyPut:
		w := write{key: step.Span.Start, data: step.Data, lease: step.Lease}
		if step.KeepData || step.KeepLease {
			p.depends = append(p.depends, dependency{step.Span, sdk.Revisions{Modified: old.Modified}})
		}
		if step.KeepData {
			w.data = old.Data
		}
		if step.KeepLease {
			w.lease = old.Lease
		}
		p.writes = append(p.writes, w)
	case sdk.KeyDelete:
		d := dependency{span: step.Span}
		if old != nil {
			d.wants.Modified = sdk.AnyRevision
		}
		p.depends = append(p.depends, d)
		for i := range done.Keys {
			p.writes = append(p.writes, write{key: done.Keys[i].Key, deletes: true})
		}
	}
}
