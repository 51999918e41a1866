package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

const (
	maxBody        = 512 << 10
	maxRead        = 8 << 20   // bytes of keys that one request reads
	maxMemory      = 128 << 20 // for the large bodies and reads of all requests
	maxOperations  = 128
	maxWait        = 10 * time.Minute
	requestTimeout = 15 * time.Second
)

// routes replaces http.ServeMux, which would redirect keys that contain "//" or "..".
var routes = []struct {
	pattern    string // a final slash matches any rest, which handle gets
	parameters string // besides those of every route
	handle     func(c *call, rest string) (reply any, err error)
}{
	{"GET /v1/kv/", "recurse keys separator raw index stale consistent", (*call).getKeys},
	{"PUT /v1/kv/", "flags cas acquire release", (*call).putKey},
	{"DELETE /v1/kv/", "recurse cas", (*call).deleteKeys},
	{"PUT /v1/txn", "stale consistent", (*call).txn},
	{"PUT /v1/session/create", "", (*call).createSession},
	{"PUT /v1/session/renew/", "", (*call).renewSession},
	{"PUT /v1/session/destroy/", "", (*call).destroySession},
	{"GET /v1/session/info/", "stale consistent", (*call).sessionInfo},
	{"GET /v1/session/list", "stale consistent", (*call).listSessions},
	{"GET /v1/status/leader", "stale consistent", (*call).leader},
}

// everyRoute has the parameters that all routes accept. A client with a WaitTime sends wait with every request, and Consul
// ignores it without index.
const everyRoute = "token dc wait pretty "

// call is one HTTP request.
type call struct {
	*frontend
	ctx    context.Context
	r      *http.Request
	w      http.ResponseWriter
	query  url.Values
	login  sdk.Login
	memory *budget.Account
	status int // of a reply without an error
}

// httpError is an error with its HTTP status.
type httpError struct {
	status int
	text   string
}

func (e httpError) Error() string { return e.text }

func badRequest(format string, args ...any) error {
	return httpError{http.StatusBadRequest, fmt.Sprintf(format, args...)}
}

func (f *frontend) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	limit := requestTimeout
	if r.URL.Query().Has("index") {
		limit += maxWait
	}
	ctx, done := f.Begin(r.Context(), limit)
	defer done()
	c := &call{frontend: f, ctx: ctx, r: r, w: w, status: http.StatusOK}
	c.login.Address, _, _ = net.SplitHostPort(r.RemoteAddr)

	// A client that stalls is disconnected at the deadline, or earlier if other clients need its memory.
	setDeadline := func(at time.Time) {
		_ = http.NewResponseController(w).SetReadDeadline(at)
		_ = http.NewResponseController(w).SetWriteDeadline(at.Add(time.Second))
	}
	setDeadline(time.Now().Add(limit))
	c.memory = f.budget.Open(c.login.Address, func(error) { setDeadline(time.Now()) })
	defer c.memory.Close()

	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	reply, err := c.route()
	done()
	data, raw := reply.([]byte)
	if err != nil {
		c.status, data = statusOf(err), []byte(err.Error())
	} else if !raw {
		data = c.encode(reply)
		w.Header().Set("Content-Type", "application/json")
	}
	w.WriteHeader(c.status)
	_, _ = w.Write(data)
}

func (c *call) encode(reply any) []byte {
	if c.query.Has("pretty") {
		data, _ := json.MarshalIndent(reply, "", "    ")
		return append(data, '\n')
	}
	data, _ := json.Marshal(reply)
	return data
}

// leader returns the leader's address for other members, or "" if this member does not serve. It needs no token.
func (c *call) leader(string) (any, error) {
	status, err := c.host.Status(c.ctx)
	for _, member := range status.Members {
		if status.Serving && member.ID == status.Leader {
			return member.Addr, err
		}
	}
	return "", err
}

func (c *call) route() (reply any, err error) {
	if c.query, err = url.ParseQuery(c.r.URL.RawQuery); err != nil {
		return nil, badRequest("invalid query: %v", err)
	}
	request := c.r.Method + " " + c.r.URL.Path
	for _, route := range routes {
		rest, found := strings.CutPrefix(request, route.pattern)
		if !found || rest != "" && !strings.HasSuffix(route.pattern, "/") {
			continue
		}
		for name := range c.query {
			if !slices.Contains(strings.Fields(everyRoute+route.parameters), name) {
				return nil, badRequest("the parameter %q is not supported for %s", name, route.pattern)
			}
		}
		if dc := c.query.Get("dc"); dc != "" && dc != "dc1" {
			return nil, badRequest("the datacenter %q is not supported: the only datacenter is dc1", dc)
		} else if c.r.Header.Get("X-Consul-Namespace")+c.r.Header.Get("X-Consul-Partition") != "" {
			return nil, badRequest("namespaces and partitions are not supported")
		} else if err := c.logIn(); err != nil {
			return nil, err
		}
		return route.handle(c, rest)
	}
	// Clients would take 404 for an empty result.
	return nil, httpError{http.StatusNotImplemented, request + " is not supported: Grove serves keys, transactions and sessions"}
}

func statusOf(err error) int {
	is := func(causes ...error) bool {
		return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
	}
	switch own, ok := errors.AsType[httpError](err); {
	case ok:
		return own.status
	case is(sdk.CodeNoAuth, sdk.CodeAuthFailed, sdk.CodeAuthRequired, sdk.ErrRevoked):
		return http.StatusForbidden
	case is(sdk.CodeTooLarge, sdk.CodeQuotaExceeded):
		return http.StatusRequestEntityTooLarge
	case is(sdk.ErrTooManyLogins, sdk.ErrOverwhelmed):
		return http.StatusTooManyRequests
	case is(sdk.CodeBadArguments):
		return http.StatusBadRequest
	}
	return http.StatusInternalServerError // Consul's clients retry this status
}

func (c *call) body() ([]byte, error) {
	size := min(uint64(c.r.ContentLength), maxBody) // an unknown length is -1
	if err := c.memory.Hold().Set(c.ctx, sdk.ForRequest, int(size)); err != nil {
		return nil, err
	}
	data, err := io.ReadAll(io.LimitReader(c.r.Body, maxBody+1))
	if len(data) > maxBody {
		return nil, httpError{http.StatusRequestEntityTooLarge, fmt.Sprintf("the body is too large: the limit is %d bytes", maxBody)}
	}
	return data, err
}

func (c *call) decode(into any) error {
	data, err := c.body()
	if err != nil || len(data) == 0 {
		return err
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(into); err != nil {
		return badRequest("the body is invalid or not supported: %v", err)
	}
	return nil
}

// setIndex sets the headers that clients expect of a read.
func (c *call) setIndex(index int64) {
	c.w.Header().Set("X-Consul-Index", fmt.Sprint(index))
	c.w.Header().Set("X-Consul-KnownLeader", "true")
	c.w.Header().Set("X-Consul-LastContact", "0")
}
