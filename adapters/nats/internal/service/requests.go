package service

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/nats-io/nats.go/micro"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// handler serves the endpoints that read and write nodes.
type handler struct {
	ctx        context.Context // ends the running operations when the adapter stops
	host       sdk.Host
	session    *sharedSession
	visibility message.Visibility
}

// request is the body of a request.
type request struct {
	Path    string `json:"path"`
	content        // for set
	Version *int32 `json:"version"` // for set: the version that the node must have
	Create  bool   `json:"create"`  // for set: create the node if it is missing
}

// content is the data in a request, as text or as bytes.
type content struct {
	Data   *string `json:"data"`
	Base64 []byte  `json:"data_base64"`
}

// hiddenData is the reason for which the service refuses to read.
const hiddenData = "this server shows data only to clients that have logged in, and its setting nats.data is not all"

// response is the body of a reply. It describes a node, with its data for get and its children for list.
type response struct {
	Path     string    `json:"path"`
	Data     *string   `json:"data,omitempty"` // the data, if it is UTF-8
	Base64   []byte    `json:"data_base64,omitempty"`
	Children *[]string `json:"children,omitempty"`
	Version  int32     `json:"version"`
	Mzxid    int64     `json:"mzxid"`
	Mtime    int64     `json:"mtime"`
	Owner    string    `json:"owner,omitempty"`
}

func newResponse(path string, stat sdk.Stat) response {
	return response{Path: path, Version: stat.Version, Mzxid: stat.Mzxid, Mtime: stat.Mtime, Owner: message.SessionID(stat.EphemeralOwner)}
}

// parseRequest decodes a request. It rejects unknown keys and invalid paths.
func parseRequest(body []byte) (q request, err error) {
	if err := decode(body, &q); err != nil {
		return q, err
	}
	if err := q.check(); err != nil {
		return q, fmt.Errorf("request: %w", err)
	}
	return q, sdk.ValidatePath(q.Path)
}

// decode reads one JSON object, and rejects unknown keys.
func decode(body []byte, into any) error {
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

func (c *content) check() error {
	if c.Data != nil && c.Base64 != nil {
		return errors.New("set data or data_base64, and not both")
	}
	return nil
}

func (c *content) data() []byte {
	if c.Data != nil {
		return []byte(*c.Data)
	}
	return c.Base64
}

func (h *handler) get(m micro.Request) {
	h.serve(m, sdk.OpGetData, func(q request, result *sdk.Result) response {
		a := newResponse(q.Path, result.Stat)
		switch {
		case result.Data == nil:
		case utf8.Valid(result.Data):
			text := string(result.Data)
			a.Data = &text
		default:
			a.Base64 = result.Data
		}
		return a
	})
}

func (h *handler) list(m micro.Request) {
	h.serve(m, sdk.OpGetChildren2, func(q request, result *sdk.Result) response {
		a := newResponse(q.Path, result.Stat)
		names := append([]string{}, result.Children...)
		a.Children = &names
		return a
	})
}

func (h *handler) set(m micro.Request) {
	h.serve(m, sdk.OpSetData, func(q request, result *sdk.Result) response { return newResponse(q.Path, result.Stat) })
}

// serve carries out one request as an operation of the given kind, and replies with the formatted result.
func (h *handler) serve(m micro.Request, kind sdk.OpKind, format func(request, *sdk.Result) response) {
	q, err := parseRequest(m.Data())
	if err != nil {
		respondError(m, sdk.CodeBadArguments, err.Error())
		return
	}
	if kind != sdk.OpSetData && h.visibility == message.ShowNone {
		respondError(m, sdk.CodeAuthRequired, hiddenData)
		return
	}
	op := sdk.Op{Kind: kind, Path: q.Path, Data: q.data(), Version: sdk.AnyVersion}
	if q.Version != nil {
		op.Version = *q.Version
	}
	reply, err := h.session.call(h.ctx, op)
	if err == nil && reply.Code == sdk.CodeNoNode && kind == sdk.OpSetData && q.Create {
		reply, err = h.session.call(h.ctx, sdk.Op{Kind: sdk.OpCreate2, Path: q.Path, Data: q.data(), ACL: sdk.OpenACL()})
	}
	if !h.failed(m, &reply, err) {
		respond(m, format(q, &reply.Result))
	}
}

// failed reports whether an operation has failed, and then replies with the error.
func (h *handler) failed(m micro.Request, reply *sdk.Message, err error) bool {
	switch {
	case err != nil:
		respondError(m, sdk.CodeConnectionLoss, err.Error())
	case reply.Code != sdk.OK:
		respondError(m, reply.Code, h.explain(reply.Code, reply.Result.Refusal))
	default:
		return false
	}
	return true
}

// explain returns the text of an error, with the reason: that of a validator, the feature level, or a lack of disk space or
// memory.
func (h *handler) explain(code sdk.Code, refusal *sdk.Refusal) string {
	switch {
	case refusal != nil:
		return refusal.Error()
	case code == sdk.CodeUnimplemented:
		return "the request needs feature level 3, which 'grove member upgrade' turns on"
	case code != sdk.CodeSystemError:
		return code.Error()
	}
	ctx, cancel := context.WithTimeout(h.ctx, requestTimeout)
	defer cancel()
	if status, err := h.host.Status(ctx); err == nil && status.Shortage() != "" {
		return code.Error() + ": " + status.Shortage()
	}
	return code.Error()
}
