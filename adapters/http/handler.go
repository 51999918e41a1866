package http

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strings"
)

// router answers all requests: it checks who has sent one, finds its route, and waits for a place.
type router struct {
	sites  sites
	logins *logins
	routes []route
	places map[class]chan struct{} // each request under way has one
	turns  *turns                  // of the callers that want to run a task
	blank  call                    // has what all calls share
}

// newRouter gives each handler its part of the configuration. The requests that last end with stopping.
func newRouter(cfg *Config, log *slog.Logger, callers *callers, stopping context.Context) *router {
	host, requests := callers.host, make(chan struct{}, maxRequests)
	logins := &logins{cfg.Require, cfg.Subject, cfg.Login, cfg.WrongPassword, cfg.Edition, cfg.Logins}
	sessions := &sessions{host: host, showAddresses: cfg.ShowAddresses, listing: make(chan struct{}, 1)}
	tasks := &tasks{maxData: cfg.MaxData, running: make(chan struct{}, 1)}
	return &router{
		sites: cfg.Hosts, logins: logins, turns: &turns{busy: make(map[login]chan struct{})},
		routes: slices.Concat(
			nodes{cfg.MaxData}.routes(), watches{host}.routes(), locks{cfg.MaxData, sessions}.routes(), histories{}.routes(),
			subtrees{cfg.Subtrees, tasks}.routes(), sessions.routes(), logins.routes(),
			rules{cfg.Validators, cfg.ClusterDenials, cfg.Rules, tasks}.routes(),
			members{host, cfg.Doctor, cfg.Counters, cfg.Frontends}.routes(), []route{{"GET /v1/openapi.json", "*", plain, describe}},
		),
		places: map[class]chan struct{}{
			plain: requests, working: requests, streaming: make(chan struct{}, maxWatches), waiting: make(chan struct{}, maxWaits),
			snapshotted: make(chan struct{}, maxSnapshots), importing: make(chan struct{}, maxImports),
		},
		// Data in base64 takes a third more, and escaped text can take more than that.
		blank: call{log: log, callers: callers, stopped: stopping, maxBody: 2*int64(cfg.MaxData) + 64<<10},
	}
}

// ServeHTTP implements http.Handler.
func (h *router) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Cache-Control", "no-store")
	header.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'; sandbox")
	header.Set("Referrer-Policy", "no-referrer")
	ctx, cancel := context.WithTimeout(r.Context(), answerTimeout)
	defer cancel()
	c := h.blank.until(ctx)
	c.w, c.r = w, r
	if err := h.serve(c); err != nil {
		c.fail(err, h.logins.mentionPassword(c, explained(err)))
	}
}

// serve finds the route of a request and answers.
func (h *router) serve(c *call) error {
	if err := h.sites.checkHost(c.r); err != nil {
		return err
	}
	if sendConsole(c) {
		return nil
	}
	if err := h.sites.checkOrigin(c.r); err != nil {
		return err
	}
	var methods []string
	for _, route := range h.routes {
		switch method, path, _ := strings.Cut(route.address, " "); {
		case path != c.r.URL.Path:
		case method == c.r.Method:
			return h.take(c, route)
		default:
			methods = append(methods, method)
		}
	}
	if len(methods) > 0 {
		c.w.Header().Set("Allow", strings.Join(methods, ", "))
		return &failure{http.StatusMethodNotAllowed, "MethodNotAllowed", c.r.URL.Path + " answers only " + strings.Join(methods, ", ")}
	}
	return &failure{http.StatusNotFound, "NotFound", "this server has no such address; /v1/openapi.json describes all"}
}

// take answers a request when it has a place among the others.
func (h *router) take(c *call, route route) error {
	if err := h.logins.identify(c); err != nil {
		return err
	}
	if err := refuseConditionHeaders(c.r); err != nil {
		return err
	}
	if route.class == working || route.class == importing {
		release, err := h.turns.take(c.ctx, c.login)
		if err != nil {
			return err
		}
		defer release()
	}
	select {
	case h.places[route.class] <- struct{}{}:
		defer func() { <-h.places[route.class] }()
	case <-c.ctx.Done():
		return errBusy
	}
	switch {
	case c.r.Method == http.MethodGet:
		c.takeTime()
	case c.r.Method == http.MethodDelete && route.address != "DELETE /v1/node", route.address == "PUT /v1/lease":
		if err := c.optionalBody(&struct{}{}); err != nil { // the client may mean a key as a condition
			return err
		}
	}
	if route.parameters != "*" {
		if err := c.query.read(c.r.URL.RawQuery, strings.Fields(route.parameters)); err != nil {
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
