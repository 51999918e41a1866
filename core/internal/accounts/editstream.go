package accounts

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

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
	a := *e.accounts[s.Account]
	var former []string
	switch i := a.streamLike(&s); {
	case i >= 0:
		former, a.Streams = a.Streams[i].Paths, slices.Clone(a.Streams)
		a.Streams[i].Paths = s.Paths
		s = a.Streams[i]
	case len(a.Streams) >= access.MaxAccountStreams:
		return invalid("%s has %d streams, which is the limit: remove one with 'grove stream remove'", a.Name, access.MaxAccountStreams)
	case len(e.streams) >= access.MaxStreams:
		return invalid("the cluster has %d streams of accounts, which is the limit: remove one with 'grove stream remove'", access.MaxStreams)
	default:
		s.ID, s.Created = e.at.Zxid, e.at.Time
		a.Streams = append(slices.Clip(a.Streams), s)
	}
	if pathBytes(a.Streams) > access.MaxStreamBytes {
		return invalid("the streams of an account can have %d bytes of paths together: remove one with 'grove stream remove'", access.MaxStreamBytes)
	}
	e.Table.putAccount(&a)
	e.StreamsChanged, e.Reply.Streams = e.at.Zxid, []access.Stream{s}
	e.warnOfUnreadable(&s)
	e.warnOfDropped(former, s.Paths)
	return nil
}

func pathBytes(streams []access.Stream) (bytes int) {
	for _, s := range streams {
		for _, path := range s.Paths {
			bytes += len(path)
		}
	}
	return bytes
}

// warnOfDropped names the former paths of a stream that its new paths do not cover.
func (e *edit) warnOfDropped(former, paths []string) {
	dropped := slices.DeleteFunc(slices.Clone(former), func(old string) bool {
		return slices.ContainsFunc(paths, func(path string) bool { return sdk.Below(old, path) })
	})
	if len(dropped) > 0 {
		e.warn(fmt.Sprintf("the new paths replace %.600s, and the stream loses the values that they do not cover, even unread ones",
			strings.Join(dropped, " ")))
	}
}

// requestedStream returns the stream that a request describes, if the caller may set it.
func (e *edit) requestedStream(r *access.Request) (s access.Stream, err *access.Error) {
	if own := wantedStream(&e.caller); len(own.Paths) > 0 && e.accounts[own.Account] != nil && r.Name == "" && len(r.Paths) == 0 {
		return own, nil
	}
	if e.caller.Token != nil && e.caller.Token.Limit != nil {
		return s, refused("a token with a limit cannot set the stream of an account")
	}
	s.Account, err = ownName(&e.caller, r.Name)
	switch {
	case err != nil:
		return s, err
	case !managesStreams(&e.caller, s.Account):
		return s, refused("setting the stream of %.300q needs its login, or the role admin", s.Account)
	case e.accounts[s.Account] == nil:
		return s, missing("account", s.Account)
	}
	paths := r.Paths
	if len(paths) == 0 {
		paths = spacesOf(e.Table, e.accounts[s.Account])
	}
	if len(paths) == 0 {
		return s, invalid("%s has no role in a space, so its stream would stay empty: name the paths", s.Account)
	}
	grants, err := mergedGrants(nil, readGrants(paths))
	if err != nil {
		return s, err
	}
	s.Paths = readRoots(grants)
	if slices.ContainsFunc(s.Paths, func(path string) bool { return sdk.Below(path, sdk.GroveRoot) || sdk.Below(path, sdk.ZooKeeperRoot) }) {
		return s, invalid("the nodes below %s and %s are not published to an account's stream", sdk.GroveRoot, sdk.ZooKeeperRoot)
	}
	return s, nil
}

// spacesOf returns the sorted paths of the spaces in which the roles of an account grant something.
func spacesOf(t *Table, a *account) (paths []string) {
	login := newLogin(a.Name, nil)
	for _, g := range t.reachOf(&login).grants {
		if space := t.SpaceOf(g.path); space != nil {
			paths = append(paths, space.Path)
		}
	}
	return merged(paths, nil, nil)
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
	case s == nil || !managesStreams(&e.caller, s.Account):
		return missing("stream", name)
	}
	a := *e.accounts[s.Account]
	a.Streams = slices.DeleteFunc(slices.Clone(a.Streams), func(other access.Stream) bool { return other.ID == s.ID })
	e.Table.putAccount(&a)
	e.StreamsChanged = e.at.Zxid
	return nil
}

// StreamsAfter returns the number of streams after a request that adds one, and 0 for any other request.
func StreamsAfter(t *Table, c *access.Caller, r *access.Request) int {
	want := wantedStream(c)
	if a := t.accounts[cmp.Or(r.Name, want.Account)]; r.Do != access.SetStream || a == nil || a.streamLike(&want) >= 0 {
		return 0
	}
	return len(t.streams) + 1
}
