package service

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// deletion is the body of a request for the endpoint delete.
type deletion struct {
	Path      string `json:"path"`
	Version   *int32 `json:"version"`
	Recursive bool   `json:"recursive"`
}

// change is one operation in a request for the endpoint multi.
type change struct {
	Op string `json:"op"`
	deletion
	content
	Mzxid  json.RawMessage `json:"mzxid"`  // for check; raw, because null must not pass for no key
	Absent bool            `json:"absent"` // for check
}

// changed is the reply to a delete or a multi.
type changed struct {
	Zxid    int64     `json:"zxid"`
	Results []outcome `json:"results"`

	Warnings []sdk.Warning `json:"warnings,omitempty"`
}

// outcome is what one operation has done. Only a create and a set have a version.
type outcome struct {
	Path    string `json:"path"`
	Version *int32 `json:"version,omitempty"`
}

var kinds = map[string]sdk.OpKind{"create": sdk.OpCreate2, "set": sdk.OpSetData, "delete": sdk.OpDelete, "check": sdk.OpCheck}

// op returns the operation of a change. A key that does not belong to it is an error.
func (c *change) op() (sdk.Op, error) {
	kind, known := kinds[c.Op]
	op := sdk.Op{Kind: kind, Path: c.Path, Data: c.data(), Version: sdk.AnyVersion}
	exact := c.Mzxid != nil || c.Absent
	switch {
	case !known:
		return op, fmt.Errorf("op: %q is none of create, set, delete, check", c.Op)
	case op.Data != nil && kind != sdk.OpCreate2 && kind != sdk.OpSetData:
		return op, errors.New("data is for create and set")
	case c.Recursive && kind != sdk.OpDelete:
		return op, errors.New("recursive is for delete")
	case exact && kind != sdk.OpCheck, c.Mzxid != nil && c.Absent:
		return op, errors.New("only a check has mzxid or absent, and not both")
	case c.Version != nil && (kind == sdk.OpCreate2 || c.Recursive || exact):
		return op, errors.New("version cannot be used with create, recursive, mzxid or absent")
	case c.Version != nil:
		op.Version = *c.Version
	case c.Recursive:
		op.Kind = sdk.OpDeleteTree
	case c.Mzxid != nil:
		zxid, err := strconv.ParseInt(string(c.Mzxid), 10, 64)
		if err != nil {
			return op, errors.New("mzxid must be a whole number")
		}
		op.Kind, op.Zxid = sdk.OpCheckZxid, zxid
	case c.Absent:
		op.Kind = sdk.OpCheckAbsent
	}
	return op, cmp.Or(c.content.check(), sdk.ValidatePath(c.Path))
}

// parse returns the operation of a change, or why the service refuses it.
func (h *handler) parse(c *change) (sdk.Op, *failure) {
	op, err := c.op()
	switch {
	case err != nil:
		return op, &failure{sdk.CodeBadArguments, err.Error()}
	case c.Op == "check" && h.visibility == message.ShowNone:
		return op, &failure{sdk.CodeAuthRequired, hiddenData}
	case c.Op != "check" && (c.Path == sdk.GroveRoot || sdk.Below(c.Path, sdk.FrontendsRoot)): // granted for the adapter's own nodes
		return op, h.failureOf(sdk.CodeNoAuth)
	}
	return op, nil
}

func (h *handler) delete(body []byte) (any, *failure) {
	c := change{Op: "delete"}
	if err := Decode(body, &c.deletion); err != nil {
		return nil, &failure{sdk.CodeBadArguments, err.Error()}
	}
	op, failed := h.parse(&c)
	if failed != nil {
		return nil, failed
	}
	_, err := h.session.Do(h.ctx, op)
	return changed{h.session.last.Zxid, []outcome{{Path: c.Path}}, h.session.last.Result.Warnings}, h.failureOf(err)
}

func (h *handler) multi(body []byte) (any, *failure) {
	var q struct {
		Ops []change `json:"ops"`
	}
	if err := Decode(body, &q); err != nil {
		return nil, &failure{sdk.CodeBadArguments, err.Error()}
	}
	at := func(i int, f *failure) *failure {
		return &failure{f.Code, fmt.Sprintf("ops[%d]: %s; nothing was changed", i, f.Text)}
	}
	multi := sdk.Op{Kind: sdk.OpMulti}
	for i := range q.Ops {
		op, failed := h.parse(&q.Ops[i])
		if failed != nil {
			return nil, at(i, failed)
		}
		multi.Ops = append(multi.Ops, op)
	}
	result, err := sdk.DoInheriting(h.ctx, h.session, multi)
	results := result.Multi
	switch i := slices.IndexFunc(results, func(r sdk.OpResult) bool { return r.Code != sdk.OK }); {
	case i >= 0 && result.Refusal != nil:
		return nil, at(i, &failure{results[i].Code, result.Refusal.Error()})
	case i >= 0:
		return nil, at(i, h.failureOf(results[i].Code))
	}
	done := changed{h.session.last.Zxid, make([]outcome, len(results)), result.Warnings}
	for i := range results {
		if done.Results[i].Path = q.Ops[i].Path; results[i].Stat.Mzxid != 0 {
			done.Results[i].Version = &results[i].Stat.Version
		}
	}
	return done, h.failureOf(err)
}
