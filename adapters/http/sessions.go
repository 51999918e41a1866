package http

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/adapters/http/internal/places"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// The most sessions in an answer, and the most ephemeral nodes of each.
const (
	mostSessions   = 1000
	mostEphemerals = 100
)

// sessions lists the sessions of the cluster and their watches, and ends a session.
type sessions struct {
	host          sdk.Host
	showAddresses bool         // to every caller; otherwise only with the right sessions
	inspector     Inspector    // may be nil
	listing       *places.Pool // the request that lists sessions has the only place
	leaseScan     *places.Pool // the same for the request that looks for the locks of leases
}

func (h *sessions) routes() []route {
	return []route{
		{"GET /v1/sessions", "after limit", plain, h.getSessions},
		{"DELETE /v1/sessions", "id", plain, h.endSession},
		{"GET /v1/watches", "", plain, h.getWatches},
	}
}

// session is a session of the cluster. What is not known is left out.
type session struct {
	ID             string   `json:"id"`
	Timeout        int64    `json:"timeout"`          // milliseconds
	Opened         int64    `json:"opened,omitempty"` // milliseconds since 1970, like the next one
	Connected      int64    `json:"connected,omitempty"`
	Member         string   `json:"member,omitempty"` // to which its client is connected
	Address        string   `json:"address,omitempty"`
	Who            []string `json:"who,omitempty"`
	EphemeralCount int      `json:"ephemeral_count"`
	Ephemerals     []string `json:"ephemerals"`
	Watches        int      `json:"watches"`
}

// getSessions answers with a page of the sessions, by id.
func (h *sessions) getSessions(c *call) (any, error) {
	limit, err := c.query.number("limit", mostSessions, 1, mostSessions)
	if err != nil {
		return nil, err
	}
	var after int64 = -1 << 63
	if c.query.Has("after") {
		if after, err = parseID(c.query.Get("after")); err != nil {
			return nil, err
		}
	}
	all, err := h.all(c)
	if err != nil {
		return nil, err
	}
	seer, err := h.newSeer(c)
	if err != nil {
		return nil, err
	}
	seer.clients = h.host.Clients(c.ctx)
	all = all[first(all, after):]
	total := len(all)
	all = slices.DeleteFunc(all, func(s sdk.SessionState) bool { return seer.hides(&s) })
	page := struct {
		Sessions []session `json:"sessions"`
		Hidden   int       `json:"hidden,omitempty"` // the sessions of other teams, on this page and the later pages
		Next     string    `json:"next,omitempty"`   // what the next request has as after; "" after the last page
	}{Sessions: make([]session, 0, min(len(all), int(limit))), Hidden: total - len(all)}
	if len(all) > int(limit) {
		all = all[:limit]
		page.Next = sessionID(all[limit-1].ID)
	}
	for i := range all {
		if err == nil {
			var s session
			s, err = seer.show(&all[i])
			page.Sessions = append(page.Sessions, s)
		}
	}
	return page, err
}

// all returns all sessions of the cluster, by id. One caller at a time gets them, because a long list takes much time.
func (h *sessions) all(c *call) ([]sdk.SessionState, error) {
	release, err := h.listing.Take(c.ctx, c.login.owner(), c.login)
	if err != nil {
		return nil, busy(err)
	}
	defer release()
	all, err := h.host.Sessions(c.ctx)
	if err != nil {
		return nil, err
	}
	size := 0
	for i := range all {
		size += 128 + 16*len(all[i].Ephemerals) + 80*len(all[i].Watches)
	}
	return all, c.account.keep(c.ctx, sdk.ForWork, size)
}

// first is the index of the first session after an id.
func first(all []sdk.SessionState, after int64) int {
	i, found := slices.BinarySearchFunc(all, after, func(s sdk.SessionState, id int64) int { return cmp.Compare(s.ID, id) })
	if found {
		i++
	}
	return i
}

func parseID(text string) (int64, error) {
	id, err := strconv.ParseUint(strings.TrimPrefix(text, "0x"), 16, 64)
	if err != nil || !strings.HasPrefix(text, "0x") {
		return 0, bad("%q is not the id of a session, such as 0x6a4b5c6d7e80001", text)
	}
	return int64(id), nil
}

// endSession ends a session, for a caller with the right sessions.
func (h *sessions) endSession(c *call) (any, error) {
	id, err := parseID(c.query.Get("id"))
	if err != nil {
		return nil, err
	}
	var by sdk.Operator
	err = c.as(func(s *caller) error {
		by = sdk.Operator{Session: s.session.Info().ID, Identities: s.proved, Message: c.query.Get("message")}
		_, err := s.ask(c.ctx, &sdk.Op{Kind: sdk.OpPing}) // it fails if the login has ended
		return err
	})
	if err != nil {
		return nil, err
	}
	switch err = h.host.EndSessionAs(c.ctx, by, id); {
	case errors.Is(err, sdk.CodeNoAuth):
		return nil, &failure{http.StatusForbidden, "NoAuth", "ending a session needs the right sessions, or a user of auth.super"}
	case errors.Is(err, sdk.ErrNoSession):
		return nil, &failure{http.StatusNotFound, "NoSession", sessionID(id) + ": there is no such session"}
	case err != nil: // the host does not say whether it has proposed the end
		noteUnanswered(c.ctx)
	}
	return map[string]any{"id": sessionID(id)}, err
}

const (
	mostWatches = 1000 // in an answer
	mostParents = 1000 // whose permissions are looked up for an answer
)

// watched is a watch of a client of this server.
type watched struct {
	Path    string `json:"path"`
	Type    string `json:"type"`
	Session string `json:"session"`
}

var watchTypes = map[sdk.WatchType]string{
	sdk.WatchData: "data", sdk.WatchChildren: "children", sdk.WatchPersistent: "persistent", sdk.WatchRecursive: "recursive",
}

// getWatches lists the watches of the clients of this server, by path, as far as the caller may know of the nodes.
func (h *sessions) getWatches(c *call) (any, error) {
	sessions, err := h.all(c)
	if err != nil {
		return nil, err
	}
	seer, err := h.newSeer(c)
	if err != nil {
		return nil, err
	}
	var all []watched
	for i := range sessions {
		for _, w := range sessions[i].Watches {
			if !seer.view.hides(w.Path) {
				all = append(all, watched{w.Path, watchTypes[w.Type], sessionID(sessions[i].ID)})
			}
		}
	}
	slices.SortFunc(all, func(a, b watched) int { return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.Session, b.Session)) })
	answer := struct {
		Total   int       `json:"total"`
		Watches []watched `json:"watches"`
	}{len(all), []watched{}}
	for _, w := range all {
		if len(answer.Watches) == mostWatches || len(seer.answers) >= mostParents {
			break
		}
		may, err := seer.mayList(w.Path)
		if err != nil {
			return nil, err
		}
		if may {
			answer.Watches = append(answer.Watches, w)
		}
	}
	return answer, nil
}

// seer shows sessions and watches as far as a caller may know of them.
type seer struct {
	call          *call
	inspector     Inspector // may be nil
	showAddresses bool
	me            access.Caller
	view          view
	own           int64
	spaces        []access.Space      // that the caller may see, if it owns any
	answers       map[string]sdk.Code // to the caller's reads of nodes

	clients map[int64]sdk.ClientState // by session
}

func (h *sessions) newSeer(c *call) (*seer, error) {
	s := &seer{call: c, inspector: h.inspector, showAddresses: h.showAddresses, answers: make(map[string]sdk.Code)}
	var err error
	if s.me, err = standingOf(c); err != nil {
		return nil, err
	}
	if s.view, err = viewOf(c); err != nil {
		return nil, err
	}
	if len(s.me.Owns) > 0 {
		reply, err := askAllPages(c, access.Request{Do: access.ListSpaces})
		if err != nil {
			return nil, err
		}
		s.spaces = reply.Spaces
	}
	return s, c.as(func(own *caller) error {
		s.own = own.session.Info().ID
		return nil
	})
}

func (s *seer) isOperator() bool { return slices.Contains(s.me.Rights, access.RightSessions) }

// seesUsers reports whether the caller may learn who holds some nodes: it is an operator, or owns the space of a node.
func (s *seer) seesUsers(paths ...string) bool {
	return s.isOperator() || slices.ContainsFunc(paths, func(path string) bool { return slices.Contains(s.me.Owns, spaceAt(s.spaces, path)) })
}

// clientOf returns the address and the identities of a session's client, as far as the caller may see them. The session has
// the nodes at the paths.
func (s *seer) clientOf(session int64, paths ...string) (address string, who []string) {
	own := s.isOperator() || session == s.own
	named := own || s.seesUsers(paths...)
	for _, id := range s.clients[session].Who {
		switch {
		case id.Scheme != "ip" && named:
			who = append(who, names([]sdk.Identity{id})...)
		case id.Scheme == "ip" && (own || s.showAddresses):
			address = id.ID
		}
	}
	return address, who
}

// hides reports whether a session may be that of another team: it has logged in to another account or has nodes, and the
// caller's view has none of these nodes. An operator learns of every session, and so does a caller that reads all spaces.
func (s *seer) hides(state *sdk.SessionState) bool {
	who := s.clients[state.ID].Who
	switch {
	case !s.view.partial, s.isOperator(), slices.ContainsFunc(state.Ephemerals, func(path string) bool { return !s.view.hides(path) }):
		return false
	case credentialIn(who) == "":
		return len(state.Ephemerals) > 0
	}
	return !slices.ContainsFunc(who, func(id sdk.Identity) bool {
		return id.Scheme == sdk.SchemeSASL && slices.Contains(s.me.Accounts, id.ID)
	})
}

func (s *seer) show(state *sdk.SessionState) (session, error) {
	ephemerals := s.view.filter(state.Ephemerals)
	shown := session{ID: sessionID(state.ID), Timeout: state.Timeout.Milliseconds(), EphemeralCount: len(ephemerals), Ephemerals: []string{}}
	for _, w := range state.Watches {
		if !s.view.hides(w.Path) {
			shown.Watches++
		}
	}
	if !state.Opened.IsZero() {
		shown.Opened = state.Opened.UnixMilli()
	}
	conn, connected := s.clients[state.ID]
	if connected {
		shown.Member, shown.Connected = conn.Member, conn.Connected.UnixMilli()
	}
	shown.Address, shown.Who = s.clientOf(state.ID, ephemerals...)
	if s.isOperator() { // the end of the session deletes the hidden nodes too
		shown.EphemeralCount = len(state.Ephemerals)
	}
	for _, path := range ephemerals {
		if len(shown.Ephemerals) == mostEphemerals {
			break
		}
		may, err := s.mayList(path)
		if err != nil {
			return shown, err
		}
		if may {
			shown.Ephemerals = append(shown.Ephemerals, path)
		}
	}
	return shown, nil
}

// mayList reports whether the caller may know of a node in its view, because it may list the children of the parent.
func (s *seer) mayList(path string) (bool, error) {
	if s.me.Admin || path == "/" {
		return true, nil
	}
	if s.view.partial && (sdk.Below(path, sdk.GroveRoot) || sdk.Below(path, sdk.ZooKeeperRoot)) { // its name may be that of a node in a space
		if code, err := s.read(path); err != nil || code == sdk.CodeNoAuth {
			return false, err
		}
	}
	parent, _ := sdk.SplitPath(path)
	code, err := s.read(parent)
	return err == nil && code == sdk.OK, err
}

// read returns the code that the caller gets for a read of a node.
func (s *seer) read(path string) (sdk.Code, error) {
	if code, known := s.answers[path]; known {
		return code, nil
	}
	err := s.call.as(func(own *caller) error {
		m, err := own.do(s.call.ctx, &sdk.Op{Kind: sdk.OpGetData, Path: path})
		s.answers[path] = m.Code
		return err
	})
	return s.answers[path], err
}
