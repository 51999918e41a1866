package session

import (
	"slices"

	"github.com/grove-coordination/grove/core/keys"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// extras is what a proposed write keeps of a verdict with defaults or warnings. Its methods accept nil.
type extras struct {
	sent     []byte // a record with the client's own data; nil if the proposed one has it
	warnings []sdk.Warning
	warned   func()
}

func newExtras(verdict *Verdict, sent *sdk.Op) *extras {
	if verdict.Filled == nil && len(verdict.Warnings) == 0 {
		return nil
	}
	e := &extras{warnings: verdict.Warnings, warned: verdict.Warned}
	if verdict.Filled != nil {
		e.sent = txn.Append(nil, &txn.Txn{Kind: txn.Write, Op: *sent})
	}
	return e
}

func (e *extras) size() int {
	if e == nil {
		return 0
	}
	return len(e.sent) + 2*warningsSize(e.warnings) // the rules keep a copy for their list
}

// takeBack forgets the verdict of a write that was not applied. The rules then start from the client's data again.
func (e *extras) takeBack(p *pending) {
	p.record, p.extras = e.sentRecord(p), nil
}

// sentRecord returns the record of a write with the client's own data.
func (e *extras) sentRecord(p *pending) []byte {
	if e != nil && e.sent != nil {
		return e.sent
	}
	return p.record
}

// dryRunPath is the invalid path of the check that ends the transaction of a dry run. A transaction that fails only there
// would have succeeded, so it gets its warnings.
const dryRunPath = "dry-run"

// deliver adds the warnings to the reply of a write that has succeeded. A transaction on keys that has lost a race succeeds
// without the writes that the rules have judged, and gets none.
func (e *extras) deliver(p *pending, reply *sdk.Message) {
	if e == nil || len(e.warnings) == 0 || reply.Code != sdk.OK {
		return
	}
	if failed := slices.IndexFunc(reply.Result.Multi, func(r sdk.OpResult) bool { return r.Code != sdk.OK }); failed >= 0 {
		if ops := decode(p.record).Op.Ops; failed == len(ops)-1 && ops[failed].Kind == sdk.OpCheck && ops[failed].Path == dryRunPath {
			reply.Result.Warnings = e.warnings // the rules do not count them, because nothing is written
		}
		return
	}
	if reply.Result.Keys != nil && !keys.Wrote(decode(p.record).Op.Keys, reply.Result.Keys) {
		return
	}
	if reply.Result.Warnings = e.warnings; e.warned != nil {
		e.warned()
	}
}
