package http

import (
	"cmp"
	"fmt"

	"github.com/grove-coordination/grove/adapters/internal/jsonop"
	"github.com/grove-coordination/grove/sdk"
)

// transaction is the body of /v1/multi: changes that are all made, or none.
type transaction struct {
	Ops []jsonop.Change `json:"ops"`
}

func (n nodes) multi(c *call, t *transaction) (any, error) {
	multi, err := t.compile()
	if err != nil {
		return nil, err
	}
	m, err := doInheriting(c, multi.Op())
	if err != nil {
		return nil, err
	}
	_, results, err := multi.Results(&m.Result)
	return struct {
		Zxid    int64 `json:"zxid"`
		Results any   `json:"results"`
	}{m.Zxid, results}, err
}

// Multi is a valid body of /v1/multi. The command 'grove multi' takes the same.
type Multi struct {
	changes []jsonop.Change
	ops     []sdk.Op // one for each change
}

// ParseMulti reads a body of /v1/multi.
func ParseMulti(body []byte) (*Multi, error) {
	var t transaction
	err := decodeStrictly(body, &t, func(int) error { return nil })
	if err != nil {
		return nil, err
	}
	return t.compile()
}

// compile makes an operation of each change.
func (t *transaction) compile() (*Multi, error) {
	multi := &Multi{changes: t.Ops}
	for i := range t.Ops {
		kind, err := t.Ops[i].Kind()
		if err != nil {
			return nil, bad("ops[%d].%v", i, err)
		}
		op, err := t.Ops[i].As(kind)
		if err != nil {
			return nil, explained(err).saying("ops[%d]: %v", i, err)
		}
		multi.ops = append(multi.ops, op)
	}
	return multi, nil
}

// Op returns the operation for [sdk.DoInheriting].
func (m *Multi) Op() sdk.Op { return sdk.Op{Kind: sdk.OpMulti, Ops: m.ops} }

// Results returns the path of each operation and the value of the key "results", or the error of the operation that has
// failed.
func (m *Multi) Results(result *sdk.Result) (paths []string, results any, err error) {
	if r := result.Refusal; r != nil {
		return nil, nil, fmt.Errorf("ops[%d]: %s: %w; nothing was changed", r.Op, r.Path, r)
	}
	if len(result.Multi) > len(m.ops) {
		return nil, nil, fmt.Errorf("the server has sent %d results for %d operations", len(result.Multi), len(m.ops))
	}
	outcomes := make([]outcome, len(result.Multi))
	for i := range result.Multi {
		r := &result.Multi[i]
		if r.Code != sdk.OK && r.Code != sdk.CodeRuntimeInconsistency {
			f := failureOfChange(&m.changes[i], r.Code, &m.ops[i])
			return nil, nil, f.saying("ops[%d]: %v; nothing was changed", i, f)
		}
		outcomes[i].Path = cmp.Or(r.Path, m.ops[i].Path)
		paths = append(paths, outcomes[i].Path)
		if r.Stat != (sdk.Stat{}) {
			outcomes[i].Stat = new(statOf(&r.Stat))
		}
	}
	return paths, outcomes, nil
}

// outcome is what one operation of a transaction has done.
type outcome struct {
	Path string `json:"path"`
	Stat *stat  `json:"stat,omitempty"`
}

// failureOfChange returns the error of an operation in a transaction. For an exact check it says what has not held.
func failureOfChange(c *jsonop.Change, code sdk.Code, op *sdk.Op) *failure {
	f := answered(code, subject(op, code)).(*failure)
	switch {
	case c.Token != "" && (code == sdk.CodeBadVersion || code == sdk.CodeNoNode):
		return errNotHolder(op.Path + ": the holder with this token has lost the lock")
	case c.Mzxid != "" && code == sdk.CodeBadVersion:
		f.message = op.Path + ": mzxid does not match"
	case c.Since != "" && code == sdk.CodeBadVersion:
		f.message = op.Path + ": the subtree has changed"
	}
	return f
}
