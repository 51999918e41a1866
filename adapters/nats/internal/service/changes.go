package service

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/adapters/internal/jsonop"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// deletion is the body of a request for the endpoint delete.
type deletion struct {
	Path      string `json:"path"`
	Version   *int32 `json:"version"`
	Recursive bool   `json:"recursive"`
}

// changed is the reply to a delete or a multi.
type changed struct {
	Zxid    int64     `json:"zxid"`
	Results []outcome `json:"results"`

	Warnings []sdk.Warning `json:"warnings,omitempty"`
}

// outcome is what one operation has done. Only a create, a set and a put have a version.
type outcome struct {
	Path    string `json:"path"`
	Version *int32 `json:"version,omitempty"`
}

// parse returns the operation of a change, or why the service refuses it.
func (h *handler) parse(c *jsonop.Change) (sdk.Op, *failure) {
	kind, err := c.Kind()
	if err != nil {
		return sdk.Op{}, &failure{sdk.CodeBadArguments, err.Error()}
	}
	op, err := c.As(kind)
	switch invalid, ok := errors.AsType[*jsonop.Error](err); {
	case ok:
		return op, &failure{invalid.Code, invalid.Reason}
	case kind == sdk.OpCheck && h.visibility == message.ShowNone:
		return op, &failure{sdk.CodeAuthRequired, hiddenData}
	case kind != sdk.OpCheck && (c.Path == sdk.GroveRoot || sdk.Below(c.Path, sdk.FrontendsRoot)): // granted for the adapter's own nodes
		return op, h.failureOf(sdk.CodeNoAuth)
	}
	return op, nil
}

func (h *handler) delete(body []byte) (any, *failure) {
	var c deletion
	if err := Decode(body, &c); err != nil {
		return nil, &failure{sdk.CodeBadArguments, err.Error()}
	}
	op, failed := h.parse(&jsonop.Change{Op: "delete", Path: c.Path, Version: c.Version, Recursive: c.Recursive})
	if failed != nil {
		return nil, failed
	}
	_, err := h.session.Do(h.ctx, op)
	return changed{h.session.last.Zxid, []outcome{{Path: c.Path}}, h.session.last.Result.Warnings}, h.failureOf(err)
}

func (h *handler) multi(body []byte) (any, *failure) {
	var q struct {
		Ops []json.RawMessage `json:"ops"` // a decoded change is far larger than the shortest item
	}
	if err := Decode(body, &q); err != nil {
		return nil, &failure{sdk.CodeBadArguments, err.Error()}
	}
	at := func(i int, f *failure) *failure {
		return &failure{f.Code, fmt.Sprintf("ops[%d]: %s; nothing was changed", i, f.Text)}
	}
	multi := sdk.Op{Kind: sdk.OpMulti}
	for i := range q.Ops {
		var c jsonop.Change
		if err := Decode(q.Ops[i], &c); err != nil {
			return nil, &failure{sdk.CodeBadArguments, err.Error()}
		}
		op, failed := h.parse(&c)
		if failed != nil {
			return nil, at(i, failed)
		}
		multi.Ops = append(multi.Ops, op)
	}
	if err := h.checkNewParents(multi.Ops); err != nil {
		return nil, h.failureOf(err)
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
		done.Results[i].Path = cmp.Or(results[i].Path, multi.Ops[i].Path)
		if results[i].Stat.Mzxid != 0 {
			done.Results[i].Version = &results[i].Stat.Version
		}
	}
	return done, h.failureOf(err)
}
