package accounts

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk/access"
)

// An extension hands a stream with its consumers to tokens that have more paths or roles. It has two steps, because one
// member publishes to the stream while others serve its clients. The former tokens lose the stream at once. The stream
// reads the new nodes only after extensionDelay, when their clients are disconnected.

// extensionDelay is in milliseconds. It also covers a member that is cut off, and so sends its clients away.
const extensionDelay = 10_000

// extension describes a stream before it was extended.
type extension struct {
	Paths []string `json:"paths,omitempty"`
	Roles []string `json:"roles,omitempty"`
	Time  int64    `json:"time"`          // of the first step, on the wall clock
	Due   int64    `json:"due,omitempty"` // the steady time of the second step; 0 after it
}

// beforeExtension returns the stream with the paths or roles that its former tokens have.
func (s *stream) beforeExtension() *stream {
	former := *s
	former.Roles = s.Extension.Roles
	if s.OfTokens {
		former.Paths = s.Extension.Paths
	}
	return &former
}

// extendStream adds paths to the stream of some tokens.
func (e *edit) extendStream(r *access.Request) *access.Error {
	if !e.at.Level.Has(feature.LoginStreams) {
		return invalid("extending a stream needs feature level %d, which 'grove member upgrade' turns on", feature.LoginStreams)
	}
	s, err := e.managedStream(r.Name, "extend")
	if err != nil {
		return err
	}
	if !s.OfTokens {
		return invalid("stream %d does not belong to tokens with --allow: change its paths with 'grove stream set'", s.ID)
	}
	wider := *s
	wider.Paths, err = streamPaths(merged(s.Paths, r.Paths, nil))
	other, exists := streamLike(e.Table, &wider)
	switch {
	case err != nil:
		return err
	case slices.Contains(wider.Paths, "/"):
		return invalid("a token that may read / uses the stream of its account: name the paths below /")
	case other.ID == s.ID: // the request is repeated
		return e.storeStream(*s)
	case exists:
		return invalid("the tokens for %.600s have a stream already: first delete it and its consumers with 'grove stream remove %d'",
			strings.Join(wider.Paths, " "), other.ID)
	}
	return e.beginExtension(s, wider)
}

// beginExtension replaces a stream with a copy that has more paths or roles.
func (e *edit) beginExtension(s *stream, wider stream) *access.Error {
	if s.Extension.Due != 0 {
		return invalid("stream %d is being extended: try again in %d seconds", s.ID, extensionDelay/1000)
	}
	wider.Extension = extension{Paths: s.Paths, Roles: s.Roles, Time: e.at.Time, Due: e.at.Steady + extensionDelay}
	return e.storeStream(wider)
}

// finishExtension lets a stream read its new nodes.
func (e *edit) finishExtension(s stream) {
	before := map[string]streamRights{streamName(&s): rightsOfStream(e.Table, &s)}
	s.Extension.Due = 0
	putStream(e.Table, s)
	e.noteStreamRights(before)
}

// checkLeftBehind refuses a new stream to a token that has lost its own by an extension. A worker that still runs with that
// token would otherwise declare its consumer again, and repeat all its work.
func (e *edit) checkLeftBehind(want *stream) *access.Error {
	for _, s := range streamsOf(e.Table, want.Account) {
		if k := e.caller.Token; k != nil && s.Extension.Time != 0 && k.Created <= s.Extension.Time && s.beforeExtension().servesSameLogins(want) {
			return invalid("stream %d and its consumers now belong to tokens that may read more: use a new token", s.ID)
		}
	}
	return nil
}
