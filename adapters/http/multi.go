package http

import (
	"cmp"

	"github.com/grove-coordination/grove/sdk"
)

// transaction is the body of /v1/multi: changes that are all made, or none.
type transaction struct {
	Ops []change `json:"ops"`
}

// kinds are the operations of a transaction by name.
var kinds = map[string]sdk.OpKind{
	"create": sdk.OpCreate2, "set": sdk.OpSetData, "delete": sdk.OpDelete, "check": sdk.OpCheck,
	"put": sdk.OpPut, "delete_tree": sdk.OpDeleteTree,
}

func (n nodes) multi(c *call, t *transaction) (any, error) {
	multi := sdk.Op{Kind: sdk.OpMulti}
	for i := range t.Ops {
		kind, known := kinds[t.Ops[i].Op]
		if !known {
			return nil, bad("ops[%d].op: %q is none of create, set, delete, check, put, delete_tree", i, t.Ops[i].Op)
		}
		op, err := opOf(kind, &t.Ops[i])
		if err != nil {
			return nil, explained(err).saying("ops[%d]: %v", i, err)
		}
		multi.Ops = append(multi.Ops, op)
	}
	m, err := doInheriting(c, multi)
	if err != nil {
		return nil, err
	}
	return t.results(&m, multi.Ops)
}

// results returns the answer to a transaction: the error of the operation that has failed, or the outcome of each.
func (t *transaction) results(m *sdk.Message, ops []sdk.Op) (any, error) {
	done := struct {
		Zxid    int64     `json:"zxid"`
		Results []outcome `json:"results"`
	}{m.Zxid, make([]outcome, len(m.Result.Multi))}
	for i := range m.Result.Multi {
		r := &m.Result.Multi[i]
		if r.Code != sdk.OK && r.Code != sdk.CodeRuntimeInconsistency {
			f := t.Ops[i].failure(r.Code, &ops[i])
			return nil, f.saying("ops[%d]: %v; nothing was changed", i, f)
		}
		done.Results[i].Path = cmp.Or(r.Path, ops[i].Path)
		if r.Stat != (sdk.Stat{}) {
			done.Results[i].Stat = new(statOf(&r.Stat))
		}
	}
	return done, nil
}

// outcome is what one operation of a transaction has done.
type outcome struct {
	Path string `json:"path"`
	Stat *stat  `json:"stat,omitempty"`
}
