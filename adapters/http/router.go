package http

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/http/internal/places"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/budget"
)

// router answers all requests. It finds the route and the sender of a request, receives the body, waits for a place, lets
// the handler work, and sends the reply. So a request has a place only while the server works on it, except one that lasts.
type router struct {
	sites   sites
	logins  *logins
	routes  []route
	places  map[class]*places.Pool
	callers map[class]*callers // the other classes use those of plain
	maxBody int                // in bytes
	blank   call               // has what all calls share

	providers func() []Provider // may be nil
	receipts  receipts
}

// newRouter gives each handler its part of the configuration. The sessions end with serving, and the requests that last with
// each outage.
func newRouter(cfg *Config, log *slog.Logger, host sdk.Host, serving context.Context, outages *sdk.OutageSignal) *router {
	logins := newLogins(cfg, host)
	sessions := &sessions{
		host: host, showAddresses: cfg.ShowAddresses, inspector: cfg.Inspector, listing: places.New(1, "lists of sessions"),
		leaseScan: places.New(1, "lists of locks"),
	}
	snapshots, shared := places.New(maxSnapshots, "snapshots"), newCallers(serving, host, cfg, false)
	return &router{
		sites: cfg.Hosts, logins: logins,
		routes: takingMessages(linearizable(slices.Concat(
			nodes{}.routes(), watches{host, snapshots}.routes(), locks{sessions}.routes(), histories{}.routes(),
			subtrees{cfg.Subtrees}.routes(), keys{host, cfg.KeyRoot}.routes(), sessions.routes(), logins.routes(),
			users{places.New(1, "changes of passwords")}.routes(), roles{}.routes(), tokens{}.routes(), spaces{}.routes(),
			rules{cfg.Validators, cfg.ValidatorsAt, cfg.ClusterDenials, cfg.DenialCounts, cfg.RuleTotals, cfg.Rules}.routes(), consumers{cfg.Consumers}.routes(),
			members{host, cfg.Doctor, cfg.Counters, cfg.Frontends}.routes(), []route{{"GET /v1/openapi.json", "*", plain, describe}},
			useList{cfg.Uses}.routes(),
		))),
		places: map[class]*places.Pool{
			plain: places.New(maxRequests, "requests"), renewing: places.New(maxRequests, "renewals"),
			releasing: places.New(maxRequests, "releases"), streaming: places.New(maxWatches, "watches"),
			waiting: places.New(maxWaits, "waits for locks"), snapshotted: snapshots, working: places.New(1, "tasks"),
		},
		callers: map[class]*callers{
			plain: shared, renewing: newCallers(serving, host, cfg, true), releasing: newCallers(serving, host, cfg, true),
		},
		maxBody: 2*cfg.MaxData + 64<<10, // data in base64 takes a third more, and escaped text can take more than that
		blank:   call{log: log, callers: shared, outages: outages},

		providers: cfg.Providers,
	}
}

// close waits until the sessions are closed.
func (h *router) close() {
	for _, callers := range h.callers {
		callers.table.Close()
	}
}

// ServeHTTP implements http.Handler.
func (h *router) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Cache-Control", "no-store")
	header.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'; sandbox")
	header.Set("Referrer-Policy", "no-referrer")
	if outage, _ := h.blank.outages.Current(); outage != sdk.NoOutage && !isOfConsole(r) {
		header.Set("Connection", "close") // a balancer can then choose another member
	}
	if needsReceipt(r) {
		var cancel context.CancelFunc
		r, cancel = outlastConnection(r)
		defer cancel()
	}
	account := openAccount(h.blank.callers.host, w, r)
	defer account.close()
	ctx, cancel := context.WithTimeout(account.ctx, answerTimeout)
	defer cancel()
	c := h.blank.until(ctx)
	c.w, c.r, c.account, c.warnings = w, r.WithContext(account.ctx), account, new(warnings)
	c.receipts = &h.receipts
	defer func() { h.receipts.end(c.receipt, nil) }() // if the handler has sent its answer itself
	switch reply, err := h.serve(c); {
	case err != nil && err != errLate && account.givenUp() != nil:
		c.fail(err, account.givenUp())
	case err != nil:
		c.fail(err, h.logins.mentionPassword(c, explained(err)))
	case reply != nil:
		c.send(reply)
	}
}

// serve finds the route of a request, and returns the reply, or nil if the handler has sent its answer.
func (h *router) serve(c *call) (*reply, error) {
	if err := h.sites.checkHost(c.r); err != nil {
		return nil, err
	}
	if file, is := consoleFile(c, h.providers); is {
		return c.prepare(http.StatusOK, file)
	}
	if err := h.sites.checkOrigin(c.r); err != nil {
		return nil, err
	}
	if c.r.Method == http.MethodGet && c.r.URL.Path == receiptAddress {
		return h.receipts.find(c.r).await(c)
	}
	if needsReceipt(c.r) {
		if first := h.receipts.find(c.r); first != nil { // before the login, which the first request may have ended
			return first.await(c)
		}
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
		return nil, &failure{http.StatusMethodNotAllowed, "MethodNotAllowed", c.r.URL.Path + " answers only " + strings.Join(methods, ", ")}
	}
	return nil, &failure{http.StatusNotFound, "NotFound", "this server has no such address; /v1/openapi.json describes all"}
}

// take lets the handler answer a request when that has arrived and has a place among the others.
func (h *router) take(c *call, route route) (*reply, error) {
	if err := h.accept(c, route); err != nil {
		return nil, err
	}
	if needsReceipt(c.r) {
		receipt, isNew := h.receipts.begin(c.r)
		if !isNew {
			return receipt.await(c)
		}
		c.receipt = receipt
	}
	release, err := h.place(c, route.class)
	if err != nil {
		return nil, busy(err)
	}
	defer release()
	body, err := route.answer(c)
	if err != nil || body == nil {
		return nil, err
	}
	return c.prepare(http.StatusOK, body)
}

// lastingRoom is the memory that must be free for a watch or a wait. It covers those that begin at the same time, so that
// the budget need not end a session that many of them share.
const lastingRoom = 32 * requestCost

// place gives a request a place and the sessions of its class.
func (h *router) place(c *call, kind class) (release func(), err error) {
	if kind == streaming || kind == waiting {
		err = budget.CheckLasting(c.account.client, lastingRoom)
		if err != nil {
			return nil, errBusy.saying("%v", err)
		}
		return h.places[kind].TryTake(c.login.owner(), c.login)
	}
	client := struct {
		login
		lease string // clients that share a login still have their own leases
	}{login: c.login}
	if own := h.callers[kind]; kind != plain && own != nil {
		c.callers, client.lease = own, c.query.Get("lease")
	}
	return h.places[kind].TakeFor(c.ctx, c.login.owner(), client, cap(c.body), c.account.standBack)
}

// accept reads the sender, the body and the query of a request.
func (h *router) accept(c *call, route route) error {
	if err := c.account.charge(c.ctx, sdk.ForWork, 0); err != nil { // a wait for the login guard is no stall
		return err
	}
	switch err := h.logins.identify(c); {
	case err == nil:
		c.login.user = access.FindUser(c.ctx, h.logins.host, c.proof.who)
		budget.SetUser(c.account.client, c.login.user)
	case route.address == "GET /v1/members" && errors.Is(err, sdk.ErrNotServing) && !serving(c) && h.logins.passesTLS(c):
		c.unchecked = true // an operator must find the dead members when logins fail
	default:
		return err
	}
	if err := refuseConditionHeaders(c.r); err != nil {
		return err
	}
	limit := h.maxBody
	if route.address == "POST /v1/import" || route.address == "POST /v1/diff" {
		limit = 2 * MaxFile
	}
	if err := c.receive(limit); err != nil {
		return err
	}
	if c.r.Method == http.MethodDelete && route.address != "DELETE /v1/node" || route.class == renewing {
		if err := c.optionalBody(&struct{}{}); err != nil { // the client may mean a key as a condition
			return err
		}
	}
	if route.parameters == "*" {
		return nil
	}
	if err := c.query.read(c.r.URL.RawQuery, strings.Fields(route.parameters)); err != nil {
		return err
	}
	return c.attachMessage()
}

// answerFunc answers a request. It returns the body of the answer, which is sent as JSON, or nil if it has sent one.
type answerFunc func(*call) (any, error)

// route is one method of an address. openapi.json describes all.
type route struct {
	address    string // the method and the path, as in "GET /v1/node"
	parameters string // the names that the query may have, separated by blanks; "*" leaves the query unread
	class      class
	answer     answerFunc
}

// class says which requests share places. Renewals and releases also have sessions of their own, so they wait for no other
// kind of request.
type class int

const (
	plain       class = iota
	renewing          // renews a lease
	releasing         // releases a lock, or revokes a lease
	streaming         // sends events until the client leaves
	waiting           // waits for a lock
	snapshotted       // sends a snapshot
	working           // runs a task; one runs at a time, because it can take much memory
)

// onPath makes an answerFunc of a function that needs the parameter path.
func onPath(answer func(c *call, path string) (any, error)) answerFunc {
	return func(c *call) (any, error) {
		if !c.query.Has("path") {
			return nil, bad("the parameter path is missing, as in %s?path=/app", c.r.URL.Path)
		}
		if err := validPath(c.query.Get("path")); err != nil {
			return nil, err
		}
		return answer(c, c.query.Get("path"))
	}
}

// withBody makes an answerFunc of a function that needs a body in JSON.
func withBody[T any](answer func(c *call, body *T) (any, error)) answerFunc {
	return func(c *call) (any, error) {
		body := new(T)
		if err := c.decode(body); err != nil {
			return nil, err
		}
		return answer(c, body)
	}
}
