package accounts

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/feature"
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
	existing, exists := streamLike(e.Table, &s)
	former := existing.Paths
	if exists {
		existing.Paths, existing.Automatic, existing.FollowsRoles, existing.Spaces = s.Paths, false, false, nil
		err = e.storeStream(existing)
	} else {
		err = e.storeNewStream(s)
	}
	e.warnOfDropped(former, s.Paths)
	return err
}

// storeNewStream adds a stream, if the limits allow one more.
func (e *edit) storeNewStream(s stream) *access.Error {
	switch err := e.checkLeftBehind(&s); {
	case err != nil:
		return err
	case e.streamCount(s.Account) >= access.MaxAccountStreams:
		return invalid("%s has %d streams, which is the limit: remove one with 'grove stream remove'",
			UserOfAccount(e.Table, s.Account), access.MaxAccountStreams)
	case len(e.streams) >= access.MaxStreams:
		return invalid("the cluster has %d streams of accounts, which is the limit: remove one with 'grove stream remove'", access.MaxStreams)
	}
	s.ID, s.Created = e.at.Zxid, e.at.Time
	if s.External {
		s.Ends = e.endOfExternalStream(&s)
	}
	return e.storeStream(s)
}

// storeStream puts a stream into the table and into the reply, unless its paths are too long or not allowed.
func (e *edit) storeStream(s stream) *access.Error {
	if err := e.checkServiceStream(&s); err != nil {
		return err
	}
	if pathBytes(streamsWith(e.Table, s)) > access.MaxStreamBytes {
		return invalid("the streams of an account can have %d bytes of paths together: remove one with 'grove stream remove'", access.MaxStreamBytes)
	}
	putStream(e.Table, s)
	e.StreamsChanged, e.Reply.Streams = e.at.Zxid, []access.Stream{s.Stream}
	if s.Extension.Due == 0 { // until then it reads none of its new paths
		e.warnOfUnreadable(&s)
	}
	return nil
}

func pathBytes(streams []stream) (bytes int) {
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
func (e *edit) requestedStream(r *access.Request) (s stream, err *access.Error) {
	own := wantedStream(&e.caller)
	if len(own.Paths) > 0 && e.accounts[own.Account] != nil && r.Name == "" && len(r.Paths) == 0 {
		return own, nil
	}
	if e.caller.Token != nil && e.caller.Token.Limit != nil {
		return s, refused("a token with a limit cannot set the stream of an account")
	}
	s.Account, err = ownName(&e.caller, r.Name)
	switch {
	case err != nil:
		return s, err
	case !e.managesStreams(&e.caller, s.Account):
		return s, refused("setting the stream of %.300q needs its login, or the role admin", s.Account)
	case own.External && own.Account == s.Account && e.at.Level.Has(feature.LoginStreams):
		s = own
	case e.accounts[s.Account] == nil:
		return s, missing("account", s.Account)
	}
	paths := r.Paths
	if len(paths) == 0 {
		paths = spacesOf(e.Table, &s)
	}
	if len(paths) == 0 {
		return s, invalid("%s has no role in a space, so its stream would stay empty: name the paths", s.Account)
	}
	s.Paths, err = streamPaths(paths)
	return s, err
}

// streamPaths checks the paths of a stream, and returns the fewest that cover them, sorted.
func streamPaths(paths []string) ([]string, *access.Error) {
	grants, err := mergedGrants(nil, readGrants(paths))
	if err != nil {
		return nil, err
	}
	roots := readRoots(grants)
	if slices.ContainsFunc(roots, isUnpublished) {
		return nil, invalid("the nodes below %s and %s are not published to an account's stream", sdk.GroveRoot, sdk.ZooKeeperRoot)
	}
	return roots, nil
}

func isUnpublished(path string) bool {
	return sdk.Below(path, sdk.GroveRoot) || sdk.Below(path, sdk.ZooKeeperRoot)
}

// spacesOf returns the sorted paths of the spaces in which the roles of a stream's user grant something.
func spacesOf(t *Table, s *stream) (paths []string) {
	login := newStreamLogin(s)
	for _, g := range t.reachOf(&login).grants {
		if space := t.SpaceOf(g.path); space != nil {
			paths = append(paths, space.Path)
		}
	}
	return merged(paths, nil, nil)
}

// warnOfUnreadable names a path of which a stream gets nothing.
func (e *edit) warnOfUnreadable(s *stream) {
	who := Proves(streamCredential(s))
	for _, path := range s.Paths {
		if most, _ := e.Rights(who, path); most == 0 && !e.LeadsTo(who, path) {
			e.Reply.Warning = fmt.Sprintf("no role lets %s read %.300s, so the stream gets none of its changes", s.Account, path)
		}
	}
}

// managedStream returns the stream with a name, if the caller may change it. The verb is for the error.
func (e *edit) managedStream(name, verb string) (*stream, *access.Error) {
	s := e.streams[name]
	switch {
	case e.caller.Token != nil && e.caller.Token.Limit != nil:
		return nil, refused("a token with a limit cannot %s a stream", verb)
	case s == nil || !e.managesStreams(&e.caller, s.Account):
		return nil, missing("stream", name)
	}
	return s, nil
}

func (e *edit) removeStream(r *access.Request) *access.Error {
	s, err := e.streamToRemove(r)
	if err != nil {
		return err
	}
	dropStream(e.Table, s)
	e.StreamsChanged = e.at.Zxid
	return nil
}

// CountStreams returns the number of all streams.
func CountStreams(t *Table) int { return len(t.streams) }

// StreamCount has the number of all streams, and of those of one user.
type StreamCount struct {
	All, Own int
	User     string
}

// StreamsAfter returns the numbers of streams after a request that adds one, and zeros for any other request.
func StreamsAfter(t *Table, c *access.Caller, r *access.Request) StreamCount {
	want := wantedStream(c)
	if r.Do == access.SetStream && cmp.Or(r.Name, want.Account) != want.Account {
		want = stream{Stream: access.Stream{Account: r.Name}}
	}
	adds := r.Do == access.SetStream || r.Do == access.AddStream && withFewerRoles(t, &want) == nil
	_, exists := streamLike(t, &want)
	if !adds || exists || t.accounts[want.Account] == nil && !want.External {
		return StreamCount{}
	}
	return StreamCount{All: len(t.streams) + 1, Own: t.streamCount(want.Account) + 1, User: UserOfAccount(t, want.Account)}
}
