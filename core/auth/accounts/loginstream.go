package accounts

import (
	"slices"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk/access"
)

// A login without a limit can get a stream on demand, with all that it may read. The roles of a provider's user come with
// each token, so such a stream serves the user's tokens with the same roles. Grove does not learn when the provider
// removes a user, so the stream ends some time after the last of these tokens.

// keepExternalStream is that time, in milliseconds.
const keepExternalStream = 7 * 24 * 60 * 60 * 1000

// addStream gives the caller a stream, unless it has one.
func (e *edit) addStream() *access.Error {
	want := wantedStream(&e.caller)
	existing, exists := streamLike(e.Table, &want)
	switch {
	case !e.at.Level.Has(feature.LoginStreams):
		return invalid("nats.account_streams needs feature level %d, which 'grove member upgrade' turns on", feature.LoginStreams)
	case !isForWholeUser(&want):
		return refused("%s needs a login to one account, or a token that may read /", access.AddStream)
	case exists:
		e.Reply.Streams = []access.Stream{existing.Stream}
		return nil
	}
	if narrower := withFewerRoles(e.Table, &want); narrower != nil {
		wider := *narrower
		wider.Roles, wider.Ends = want.Roles, e.endOfExternalStream(&want)
		return e.beginExtension(narrower, wider)
	}
	if space := e.spaceOfAccount(want.Account); space != nil {
		want.Paths = []string{space.Path}
		return e.storeNewStream(want)
	}
	if a := e.accounts[want.Account]; a != nil {
		want.Automatic, want.Spaces = true, spacesOfRoles(a.Roles)
	}
	if e.narrowStream && len(spacesOf(e.Table, &want)) > 0 {
		want.FollowsRoles, want.Paths = true, pathsWithRoles(e.Table, want)
	} else {
		want.Paths = []string{"/"}
	}
	return e.storeNewStream(want)
}

// isForWholeUser reports whether addStream can add a stream that a client wants.
func isForWholeUser(want *stream) bool {
	return want.Account != "" && !want.OfTokens && (want.External || !IsOfKeys(want.Account))
}

// withFewerRoles returns the stream that a provider's user had before it gained roles, or nil. Of several, it returns
// the one with the latest token.
func withFewerRoles(t *Table, want *stream) (found *stream) {
	for _, s := range t.ExternalStreams[want.Account] {
		if len(without(s.Roles, want.Roles)) == 0 && (found == nil || s.Ends >= found.Ends) {
			found = &s
		}
	}
	return found
}

// endOfExternalStream returns the steady time until which the present tokens of a provider's user keep a stream.
func (e *edit) endOfExternalStream(s *stream) int64 {
	last := e.at.Time
	for id := range e.tokensOf[s.Account] {
		if k := e.tokens[id]; !k.Revoked && slices.Equal(k.Roles, s.Roles) {
			last = max(last, k.Expires)
		}
	}
	return e.at.Steady + min(last-e.at.Time, access.MaxTTL) + keepExternalStream
}

// renewExternalStream fits the end of a stream to its tokens, after one of them was recorded or revoked.
func (e *edit) renewExternalStream(user string, roles []string) {
	for _, s := range e.ExternalStreams[user] {
		if slices.Equal(s.Roles, roles) {
			s.Ends = e.endOfExternalStream(&s)
			putStream(e.Table, s)
		}
	}
}
