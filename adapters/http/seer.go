package http

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// seer shows sessions and watches as far as a caller may know of them.
type seer struct {
	call          *call
	showAddresses bool
	me            access.Caller
	view          view
	own           int64
	answers       map[string]sdk.Code // to the caller's reads of nodes

	clients map[int64]sdk.ClientState // by session
}

func (h *sessions) newSeer(c *call) (*seer, error) {
	s := &seer{call: c, showAddresses: h.showAddresses, answers: make(map[string]sdk.Code)}
	var err error
	if s.me, err = standingOf(c); err != nil {
		return nil, err
	}
	if s.view, err = viewOf(c); err != nil {
		return nil, err
	}
	return s, c.as(func(own *caller) error {
		s.own = own.session.Info().ID
		return nil
	})
}

func (s *seer) isOperator() bool { return slices.Contains(s.me.Rights, access.RightSessions) }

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
	known := s.isOperator() || state.ID == s.own
	for _, id := range conn.Who {
		switch {
		case id.Scheme != "ip" && known:
			shown.Who = append(shown.Who, names([]sdk.Identity{id})...)
		case id.Scheme == "ip" && (known || s.showAddresses):
			shown.Address = id.ID
		}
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
