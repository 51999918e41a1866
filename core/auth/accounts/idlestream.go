package accounts

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Only the frontend knows whether a stream has readers or unread work. To make room at a limit, it lets the stream's own
// credential send access.RemoveStream without a name. Request.Force says that nobody has read the stream for long.

// keepExtended is how long an extended stream waits for its first token, in milliseconds.
const keepExtended = 24 * 60 * 60 * 1000

// givingWay returns the stream that asks for its own removal, or nil for any other request.
func givingWay(t *Table, who []sdk.Identity, r *access.Request) *stream {
	if r.Do != access.RemoveStream || r.Name != "" || !IsStream(who) {
		return nil
	}
	credential := CredentialOf(who)
	return t.streams[strings.TrimPrefix(credential, AccountOf(credential)+streamKind)]
}

// CheckGivingWay refuses the request of a stream that must stay. ForAll says whether all accounts get streams on demand.
func CheckGivingWay(t *Table, who []sdk.Identity, r *access.Request, now int64, forAll bool) *access.Error {
	s := givingWay(t, who, r)
	switch {
	case s == nil:
	case !s.OfTokens && (!forAll || !s.FollowsRoles && !slices.Equal(s.Paths, []string{"/"})):
		return invalid("stream %d would not come back on demand", s.ID)
	case !r.Force && hasLogin(t, s, now):
		return invalid("a login can still read stream %d", s.ID)
	}
	return nil
}

// hasLogin reports whether a password or a token can read a stream, or soon will.
func hasLogin(t *Table, s *stream, now int64) bool {
	if !s.OfTokens || s.Extension.Time != 0 && now-s.Extension.Time < keepExtended {
		return true
	}
	for id := range t.tokensOf[s.Account] {
		k := t.tokens[id]
		want := wantedStream(&access.Caller{Token: &k.Token})
		if k.Expires > now && s.servesSameLogins(&want) {
			return true
		}
	}
	return false
}

// streamToRemove returns the stream that an access.RemoveStream may remove.
func (e *edit) streamToRemove(r *access.Request) (*stream, *access.Error) {
	s := givingWay(e.Table, e.who, r)
	if s == nil || !e.at.Level.Has(feature.LoginStreams) {
		return e.managedStream(r.Name, "remove")
	}
	return s, CheckGivingWay(e.Table, e.who, r, e.at.Time, true) // the proposer has checked its configuration
}
