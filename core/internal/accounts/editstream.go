package accounts

import (
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// setStream adds a stream, or changes the paths of the one for the same logins.
func (e *edit) setStream(r *access.Request) *access.Error {
	if !e.at.Level.Has(feature.Streams) {
		return invalid("the stream of an account needs feature level %d, which 'grove member upgrade' turns on", feature.Streams)
	}
	s, err := e.requestedStream(r)
	if err != nil {
		return err
	}
	if e.accounts[s.Account] == nil {
		return missing("account", s.Account)
	}
	a := *e.accounts[s.Account]
	switch i := a.streamLike(&s); {
	case i >= 0 && !s.OfTokens && !managesStream(e.Table, &e.caller, &a.Streams[i]):
		return refusedStream(s.Account)
	case len(s.Paths) == 0 && len(a.Roles) == 0:
		return invalid("%s has no role, so its stream would stay empty: name the paths", a.Name)
	case i >= 0:
		s.ID, s.Created = a.Streams[i].ID, a.Streams[i].Created
		a.Streams = slices.Replace(slices.Clone(a.Streams), i, i+1, s)
	case len(a.Streams) >= access.MaxAccountStreams:
		return invalid("%s has %d streams, which is the limit: remove one with 'grove stream remove'", a.Name, access.MaxAccountStreams)
	case len(e.streams) >= access.MaxStreams:
		return invalid("the cluster has %d streams of accounts, which is the limit: remove one with 'grove stream remove'", access.MaxStreams)
	default:
		s.ID, s.Created = e.at.Zxid, e.at.Time
		a.Streams = append(slices.Clip(a.Streams), s)
	}
	e.Table.putAccount(&a)
	e.StreamsChanged, e.Reply.Streams = e.at.Zxid, []access.Stream{s}
	e.warnOfUnreadable(&s)
	return nil
}

// requestedStream returns the stream that a request describes, if the caller may set it.
func (e *edit) requestedStream(r *access.Request) (s access.Stream, err *access.Error) {
	if own := wantedStream(&e.caller); len(own.Paths) > 0 && r.Name == "" && len(r.Paths) == 0 {
		return own, nil
	}
	if e.caller.Token != nil && e.caller.Token.Limit != nil {
		return s, refused("a token with a limit cannot set the stream of an account")
	}
	s.Account, err = ownName(&e.caller, r.Name)
	if err != nil {
		return s, err
	}
	grants, err := mergedGrants(nil, readGrants(r.Paths))
	if err != nil {
		return s, err
	}
	s.Paths = readRoots(grants)
	if slices.ContainsFunc(s.Paths, func(path string) bool { return sdk.Below(path, sdk.GroveRoot) }) {
		return s, invalid("the nodes below %s are not published", sdk.GroveRoot)
	}
	if !managesStream(e.Table, &e.caller, &s) {
		return s, refusedStream(s.Account)
	}
	return s, nil
}

func refusedStream(account string) *access.Error {
	return refused("setting the stream of %.300q needs its login, the role admin, or the owner of all its roles and of the paths", account)
}

// warnOfUnreadable names a path of which a stream gets nothing.
func (e *edit) warnOfUnreadable(s *access.Stream) {
	who := Proves(streamCredential(s))
	for _, path := range s.Paths {
		if most, _ := e.Rights(who, path); most == 0 && !e.LeadsTo(who, path) {
			e.Reply.Warning = fmt.Sprintf("no role lets %s read %.300s, so the stream gets none of its changes", s.Account, path)
		}
	}
}

func (e *edit) removeStream(name string) *access.Error {
	s := e.streams[name]
	switch {
	case e.caller.Token != nil && e.caller.Token.Limit != nil:
		return refused("a token with a limit cannot remove a stream")
	case s == nil || !managesStream(e.Table, &e.caller, s):
		return missing("stream", name)
	}
	a := *e.accounts[s.Account]
	a.Streams = slices.DeleteFunc(slices.Clone(a.Streams), func(other access.Stream) bool { return other.ID == s.ID })
	e.Table.putAccount(&a)
	e.StreamsChanged = e.at.Zxid
	return nil
}
