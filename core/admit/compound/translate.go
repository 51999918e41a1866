package compound

import (
	"bytes"
	"iter"
	"slices"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// The reasons for defaults that the client's write cannot carry.
const (
	cannotFillParent = ": a rule fills in the data of this parent, which the write creates without data: create the parent first"
	cannotFillKept   = ": a rule fills in defaults, and the put keeps a value that lacks them: put the value itself"
)

// filled yields the index and the new data of each plain operation that the rules have filled in.
func (e *expansion) filled(plain *sdk.Op) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		for i := range e.ops {
			if data := partOf(plain, i).Data; !bytes.Equal(data, e.ops[i].Data) && !yield(i, data) {
				return
			}
		}
	}
}

// partOf returns an operation of a multi, or else the write itself.
func partOf(op *sdk.Op, at int) *sdk.Op {
	if op.Kind == sdk.OpMulti {
		return &op.Ops[at]
	}
	return op
}

// refuse turns an admission into a refusal.
func refuse(verdict admit.Verdict, at int, path, why string) admit.Verdict {
	refusal := &sdk.Rejection{Op: at, Code: sdk.CodeBadArguments, Reason: path + why, Path: path}
	return admit.Verdict{Rules: verdict.Rules, Guards: verdict.Guards, Refusal: refusal}
}

// translate turns the warnings and the defaults of the plain operations into those of the client's write.
func (e *expansion) translate(verdict admit.Verdict, write *sdk.Op) admit.Verdict {
	for i := range verdict.Warnings {
		verdict.Warnings[i].Op = e.origins[verdict.Warnings[i].Op]
	}
	if verdict.Filled == nil {
		return verdict
	}
	filled := *write
	filled.Ops = slices.Clone(write.Ops)
	for i, data := range e.filled(verdict.Filled) {
		part := partOf(&filled, e.origins[i])
		if part.Path != e.ops[i].Path {
			return refuse(verdict, e.origins[i], e.ops[i].Path, cannotFillParent)
		}
		part.Data = data
	}
	verdict.Filled = &filled
	return verdict
}

// translate does the same for a transaction on keys. It also puts the defaults into the writes of the trial, because Apply
// compares their digest.
func (t *trial) translate(verdict admit.Verdict) admit.Verdict {
	for i := range verdict.Warnings {
		verdict.Warnings[i].Op = 0
	}
	if verdict.Filled == nil {
		return verdict
	}
	puts, writes := make(map[string]*filledPut), slices.Clone(t.writes)
	for i, data := range t.filled(verdict.Filled) {
		write := &writes[t.origins[i]]
		if t.paths[t.origins[i]] != t.ops[i].Path {
			return refuse(verdict, 0, t.ops[i].Path, cannotFillParent)
		}
		if write.Kept {
			return refuse(verdict, 0, t.ops[i].Path, cannotFillKept)
		}
		puts[write.Key], write.Data = &filledPut{sent: write.Data, filled: data}, data
	}
	filled := *t.op
	filled.Keys = withPuts(t.op.Keys, puts)
	verdict.Filled, t.writes = &filled, writes
	return verdict
}

// filledPut is the data of a key as the client has sent it, and with the defaults.
type filledPut struct{ sent, filled []byte }

// withPuts returns a copy of a transaction whose puts have the defaults. It does not matter that a put of the same data in
// another branch gets them too.
func withPuts(txn *sdk.KeyTxn, puts map[string]*filledPut) *sdk.KeyTxn {
	copied := &sdk.KeyTxn{If: txn.If, Then: slices.Clone(txn.Then), Else: slices.Clone(txn.Else)}
	for _, branch := range [...][]sdk.KeyStep{copied.Then, copied.Else} {
		for i := range branch {
			switch step, put := &branch[i], puts[branch[i].Span.Start]; {
			case step.Kind == sdk.KeyNested:
				step.Txn = withPuts(step.Txn, puts)
			case step.Kind == sdk.KeyPut && put != nil && !step.KeepData && bytes.Equal(step.Data, put.sent):
				step.Data = put.filled
			}
		}
	}
	return copied
}
