package service

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/grove-coordination/grove/adapters/internal/jsonop"
	"github.com/grove-coordination/grove/adapters/internal/jsonsize"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// handler answers one request.
type handler struct {
	ctx        context.Context // of the request
	host       sdk.Host
	session    *session
	visibility message.Visibility
	account    bool // the session has the login of an account
}

// request is the body of a request.
type request struct {
	Path           string `json:"path"`
	jsonop.Content        // for set
	Version        *int32 `json:"version"` // for set: the version that the node must have
	Create         bool   `json:"create"`  // for set: create the node if it is missing
	Sync           *bool  `json:"sync"`    // for get and list: false accepts a stale answer

	data []byte // of Content
}

// hiddenData is the reason for which the service refuses to read.
const hiddenData = "this server shows data only to clients that have logged in, and its setting nats.data is not all"

// response is the body of a reply. It describes a node, with its data for get and its children for list.
type response struct {
	Path     string         `json:"path"`
	Data     *jsonsize.Text `json:"data,omitempty"` // the data, if it is UTF-8
	Base64   []byte         `json:"data_base64,omitempty"`
	Children *[]string      `json:"children,omitempty"`
	Version  int32          `json:"version"`
	Mzxid    int64          `json:"mzxid"`
	Mtime    int64          `json:"mtime"`
	Owner    string         `json:"owner,omitempty"`

	Warnings []sdk.Warning `json:"warnings,omitempty"`
}

func newResponse(path string, stat sdk.Stat) response {
	return response{Path: path, Version: stat.Version, Mzxid: stat.Mzxid, Mtime: stat.Mtime, Owner: message.SessionID(stat.EphemeralOwner)}
}

// parseRequest decodes a request. It rejects unknown keys and invalid paths.
func parseRequest(body []byte) (q request, err error) {
	if err := Decode(body, &q); err != nil {
		return q, err
	}
	if q.data, err = q.Bytes(); err != nil {
		return q, errors.New("request: set data or data_base64, and not both")
	}
	return q, sdk.ValidatePath(q.Path)
}

// Decode reads one JSON object, and rejects unknown keys.
func Decode(body []byte, into any) error {
	if !utf8.Valid(body) {
		return errors.New("request: not UTF-8; data_base64 takes any data")
	}
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(into); err != nil {
		return fmt.Errorf("request: %w", err)
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return errors.New("request: there is text behind the JSON object")
	}
	return nil
}

func (h *handler) get(body []byte) (any, *failure) {
	a, result, failed := h.serve(body, sdk.OpGetData)
	switch {
	case result.Data == nil:
	case utf8.Valid(result.Data):
		a.Data = new(jsonsize.Text(result.Data))
	default:
		a.Base64 = result.Data
	}
	return a, failed
}

func (h *handler) list(body []byte) (any, *failure) {
	a, result, failed := h.serve(body, sdk.OpGetChildren2)
	a.Children = new(append([]string{}, result.Children...))
	return a, failed
}

func (h *handler) set(body []byte) (any, *failure) {
	a, _, failed := h.serve(body, sdk.OpSetData)
	return a, failed
}

// serve carries out one request as an operation of the given kind.
func (h *handler) serve(body []byte, kind sdk.OpKind) (a response, result sdk.Result, failed *failure) {
	q, err := parseRequest(body)
	if err != nil {
		return a, result, &failure{sdk.CodeBadArguments, err.Error()}
	}
	if kind != sdk.OpSetData && h.visibility == message.ShowNone {
		return a, result, &failure{sdk.CodeAuthRequired, hiddenData}
	}
	if kind != sdk.OpSetData && (q.Sync == nil || *q.Sync) {
		if err := h.host.Sync(h.ctx); err != nil {
			return a, result, h.failureOf(err)
		}
	}
	op := sdk.Op{Kind: kind, Path: q.Path, Data: q.data, Version: sdk.AnyVersion}
	if q.Version != nil {
		op.Version = *q.Version
	}
	result, err = h.session.Do(h.ctx, op)
	if errors.Is(err, sdk.CodeNoNode) && kind == sdk.OpSetData && q.Create {
		result, err = sdk.DoInheriting(h.ctx, h.session, sdk.Op{Kind: sdk.OpCreate2, Path: q.Path, Data: op.Data})
	}
	a = newResponse(q.Path, result.Stat)
	a.Warnings = result.Warnings
	return a, result, h.failureOf(err)
}

// failureOf returns the reply for the error of an operation, or nil for nil. The text has the reason: that of a validator or
// the gate, the feature level, or a lack of disk space or memory.
func (h *handler) failureOf(err error) *failure {
	code, answered := errors.AsType[sdk.Code](err)
	_, explained := errors.AsType[*sdk.Refusal](err)
	switch {
	case err == nil:
		return nil
	case !answered:
		return &failure{sdk.CodeConnectionLoss, err.Error()}
	case h.account && code == sdk.CodeNoAuth && !explained: // the core says why it refuses an account, so the grant has refused
		return &failure{code, code.Error() + ": NATS clients may write only within nats.writes, and outside Grove's own nodes"}
	case code == sdk.CodeSystemError:
		if status, failed := h.host.Status(h.ctx); failed == nil && status.Shortage() != "" {
			return &failure{code, code.Error() + ": " + status.Shortage()}
		}
	}
	return &failure{code, err.Error()}
}
