package http

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// route is what answers a method of an address: with the body of the answer as JSON, or nil if it has written the answer.
type route struct {
	method, path string
	answer       func(*call) (any, error)
}

// routes are all addresses of the API, as openapi.json describes them.
var routes = []route{
	{http.MethodGet, "/v1/node", (*call).getNode},
	{http.MethodPost, "/v1/node", (*call).createNode},
	{http.MethodPut, "/v1/node", (*call).setNode},
	{http.MethodDelete, "/v1/node", (*call).deleteNode},
	{http.MethodGet, "/v1/data", (*call).getData},
	{http.MethodPut, "/v1/data", (*call).putData},
	{http.MethodGet, "/v1/children", (*call).getChildren},
	{http.MethodGet, "/v1/acl", (*call).getACL},
	{http.MethodPut, "/v1/acl", (*call).setACL},
	{http.MethodPost, "/v1/multi", (*call).multi},
	{http.MethodGet, watchPath, (*call).watch},
	{http.MethodGet, snapshotPath, (*call).getSnapshot},
	{http.MethodPost, "/v1/lease", (*call).grantLease},
	{http.MethodPut, "/v1/lease", (*call).renewLease},
	{http.MethodDelete, "/v1/lease", (*call).revokeLease},
	{http.MethodGet, "/v1/lease", (*call).getLease},
	{http.MethodPost, lockPath, (*call).acquire},
	{http.MethodDelete, lockPath, (*call).release},
	{http.MethodGet, lockPath, (*call).getHolder},
	{http.MethodPost, electionPath, (*call).acquire},
	{http.MethodPut, electionPath, (*call).proclaim},
	{http.MethodDelete, electionPath, (*call).release},
	{http.MethodGet, electionPath, (*call).getHolder},
	{http.MethodGet, observePath, (*call).observe},
	{http.MethodGet, "/v1/history", (*call).getHistory},
	{http.MethodGet, "/v1/version", (*call).getVersion},
	{http.MethodGet, "/v1/diff", (*call).getDiff},
	{http.MethodPost, "/v1/rollback", (*call).rollBack},
	{http.MethodGet, "/v1/search", (*call).search},
	{http.MethodGet, "/v1/export", (*call).exportTree},
	{http.MethodPost, importPath, (*call).importTree},
	{http.MethodPost, "/v1/copy", (*call).copyTree},
	{http.MethodGet, "/v1/locks", (*call).getLocks},
	{http.MethodGet, "/v1/counters", (*call).getCounters},
	{http.MethodGet, "/v1/frontends", (*call).getFrontends},
	{http.MethodGet, "/v1/sessions", (*call).getSessions},
	{http.MethodDelete, "/v1/sessions", (*call).endSession},
	{http.MethodGet, "/v1/watches", (*call).getWatches},
	{http.MethodGet, "/v1/validators", (*call).getValidators},
	{http.MethodPost, "/v1/validators", (*call).installRule},
	{http.MethodPut, "/v1/validators", (*call).changeRule},
	{http.MethodPost, "/v1/validators/try", (*call).tryRule},
	{http.MethodGet, "/v1/denials", (*call).getDenials},
	{http.MethodGet, "/v1/members", (*call).getMembers},
	{http.MethodGet, "/v1/doctor", (*call).getDoctor},
	{http.MethodGet, "/v1/status", (*call).getStatus},
	{http.MethodGet, "/v1/whoami", (*call).whoAmI},
	{http.MethodGet, "/v1/openapi.json", (*call).describe},
}

// created is the body of an answer with the status 201.
type created struct{ body any }

// handler answers all requests.
func (s *Server) handler(host sdk.Host, callers *callers, stopping context.Context) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("Cache-Control", "no-store")
		header.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'; sandbox")
		header.Set("Referrer-Policy", "no-referrer")
		ctx, cancel := context.WithTimeout(r.Context(), answerTimeout)
		defer cancel()
		c := &call{Server: s, w: w, r: r, ctx: ctx, host: host, callers: callers, stopped: stopping}
		if err := c.serve(); err != nil {
			c.fail(err)
		}
	})
}

// serve finds the route of a request and answers.
func (c *call) serve() error {
	if err := c.checkHost(c.r); err != nil {
		return err
	}
	if c.sendConsole() {
		return nil
	}
	if err := c.checkOrigin(c.r); err != nil {
		return err
	}
	var methods []string
	for _, route := range routes {
		switch {
		case route.path != c.r.URL.Path:
		case route.method == c.r.Method:
			return c.take(route)
		default:
			methods = append(methods, route.method)
		}
	}
	if len(methods) > 0 {
		c.w.Header().Set("Allow", strings.Join(methods, ", "))
		return &failure{http.StatusMethodNotAllowed, "MethodNotAllowed", c.r.URL.Path + " answers only " + strings.Join(methods, ", ")}
	}
	return &failure{http.StatusNotFound, "NotFound", "this server has no such address; /v1/openapi.json describes all"}
}

// take answers a request when it has a place among the others.
func (c *call) take(route route) (err error) {
	if c.login, err = c.loginOf(c.r); err != nil {
		return err
	}
	c.who = c.identities(&c.login)
	if err := c.guardLogin(c.admit(&c.login, c.who)); err != nil {
		return err
	}
	if err := refuseConditionHeaders(c.r); err != nil {
		return err
	}
	if route.runsTask() {
		release, err := c.turns.take(c.ctx, c.login)
		if err != nil {
			return err
		}
		defer release()
	}
	places := c.requests
	switch {
	case route.path == snapshotPath:
		places = c.snapshots
	case route.path == importPath:
		places = c.imports
	case sendsEvents(route.path):
		places = c.watches
	case route.method == http.MethodPost && (route.path == lockPath || route.path == electionPath):
		places = c.waits
	}
	select {
	case places <- struct{}{}:
		defer func() { <-places }()
	case <-c.ctx.Done():
		return errBusy
	}
	switch {
	case route.method == http.MethodGet:
		c.takeTime()
	case route.method == http.MethodDelete && route.path != "/v1/node":
		if err := c.noBody(); err != nil {
			return err
		}
	}
	body, err := route.answer(c)
	switch made, isNew := body.(created); {
	case err != nil:
		return err
	case isNew:
		c.reply(http.StatusCreated, made.body)
	case body != nil:
		c.reply(http.StatusOK, body)
	}
	return nil
}

// fail answers with an error.
func (c *call) fail(err error) {
	f := c.mentionPassword(explained(err))
	if f.status >= http.StatusInternalServerError && isEventSource(c.r) {
		c.askToReconnect(f)
		return
	}
	if f.status == http.StatusUnauthorized && c.r.Header.Get("Sec-Fetch-Mode") == "" { // a page asks for the password itself
		c.w.Header().Set("WWW-Authenticate", `Basic realm="grove", charset="UTF-8"`)
	}
	if slices.Contains([]string{"ConnectionLoss", "Busy"}, f.name) {
		c.w.Header().Set("Retry-After", "1")
	}
	if r, refused := errors.AsType[refusal](err); refused {
		c.reply(f.status, struct {
			problem
			Refusal *sdk.Refusal `json:"refusal"`
		}{problem{f.name, f.message}, r.details})
		return
	}
	c.reply(f.status, problem{f.name, f.message})
}

// problem is how an error looks in JSON.
type problem struct {
	Error   string `json:"error"`
	Message string `json:"message"`
}
