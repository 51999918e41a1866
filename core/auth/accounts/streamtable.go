package accounts

import (
	"maps"
	"slices"

	"github.com/grove-coordination/grove/sdk/access"
)

// stream is the entry of a stream. That of an account is stored with the account, and that of a provider's user in the head.
type stream struct {
	access.Stream
	Ends      int64     `json:"ends,omitempty"`     // for a provider's user: the steady time at which the stream is deleted
	Extension extension `json:"extension,omitzero"` // the last one

	Automatic bool     `json:"automatic,omitempty"` // an account has got it on demand, and nobody has set its paths
	Spaces    []string `json:"spaces,omitempty"`    // with Automatic: the names of those whose guest roles count for it

	FollowsRoles bool `json:"follows_roles,omitempty"` // new roles add to its paths; see spacestreams.go
}

// servesSameLogins reports whether two streams of one user are for the same logins.
func (s *stream) servesSameLogins(other *stream) bool {
	return s.OfTokens == other.OfTokens && (!s.OfTokens || slices.Equal(s.Paths, other.Paths)) && slices.Equal(s.Roles, other.Roles)
}

// streamsOf returns the streams of an account or of a provider's user, the oldest first. The list must not be changed.
func streamsOf(t *Table, user string) []stream {
	if a := t.accounts[user]; a != nil {
		return a.Streams
	}
	return t.ExternalStreams[user]
}

// streamLike returns the stream for the same logins as want, if there is one.
func streamLike(t *Table, want *stream) (_ stream, found bool) {
	for _, s := range streamsOf(t, want.Account) {
		if s.servesSameLogins(want) {
			return s, true
		}
	}
	return stream{}, false
}

// streamsWith returns the streams that a user has after one is added or replaced.
func streamsWith(t *Table, s stream) []stream {
	list := slices.Clone(streamsOf(t, s.Account))
	i := slices.IndexFunc(list, func(other stream) bool { return other.ID == s.ID })
	if i < 0 {
		return append(list, s)
	}
	list[i] = s
	return list
}

// putStream adds or replaces a stream.
func putStream(t *Table, s stream) { putStreams(t, s.Account, streamsWith(t, s)) }

func dropStream(t *Table, s *stream) {
	putStreams(t, s.Account, slices.DeleteFunc(slices.Clone(streamsOf(t, s.Account)), func(other stream) bool { return other.ID == s.ID }))
}

// putStreams replaces the streams of a user.
func putStreams(t *Table, user string, list []stream) {
	if a := t.accounts[user]; a != nil {
		changed := *a
		changed.Streams = list
		t.putAccount(&changed)
		return
	}
	unindexStreams(t, t.ExternalStreams[user])
	indexStreams(t, list)
	t.ExternalStreams = maps.Collect(maps.All(t.ExternalStreams))
	t.ExternalStreams[user] = list
	if len(list) == 0 {
		delete(t.ExternalStreams, user)
	}
}

func indexStreams(t *Table, list []stream) {
	for _, s := range list {
		t.credentials[streamCredential(&s)], t.streams[streamName(&s)] = newStreamLogin(&s), &s
		t.schedule.addStream(&s)
	}
}

func unindexStreams(t *Table, list []stream) {
	for _, s := range list {
		delete(t.credentials, streamCredential(&s))
		delete(t.streams, streamName(&s))
	}
}
