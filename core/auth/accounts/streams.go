package accounts

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// A stream reads for an account while none of its clients is connected. It has a credential without a secret, which works
// like a token that may only read. So the code that decides for the clients also decides what the stream holds.

const streamKind = "/stream-"

// streamName returns the ID of a stream as requests name it.
func streamName(s *stream) string { return strconv.FormatInt(s.ID, 10) }

func streamCredential(s *stream) string { return s.Account + streamKind + streamName(s) }

// IsStream reports whether some identities are those of a stream.
func IsStream(who []sdk.Identity) bool {
	credential := CredentialOf(who)
	return strings.HasPrefix(credential[len(AccountOf(credential)):], streamKind)
}

// newStreamLogin returns the entry for the credential of a stream.
func newStreamLogin(s *stream) credential {
	if s.Extension.Due != 0 {
		s = s.beforeExtension()
	}
	limit := &access.Limit{Grants: readGrants(s.Paths)}
	login := newLogin(s.Account, &token{Token: access.Token{Account: s.Account, Limit: limit, External: s.External, Roles: s.Roles}})
	login.stream = s
	return login
}

func readGrants(paths []string) (grants []access.Grant) {
	for _, path := range paths {
		grants = append(grants, access.Grant{Path: path, Perms: access.Perms(sdk.PermRead)})
	}
	return grants
}

// readRoots returns the fewest paths that cover all that some sorted grants allow to read.
func readRoots(grants []access.Grant) (roots []string) {
	for _, g := range grants {
		covered := slices.ContainsFunc(roots, func(root string) bool { return sdk.Below(g.Path, root) })
		if sdk.Perm(g.Perms)&sdk.PermRead != 0 && !covered {
			roots = append(roots, g.Path)
		}
	}
	return roots
}

// wantedStream describes the stream that serves a client: that of its token's limit, unless it may read the root.
func wantedStream(c *access.Caller) (s stream) {
	if len(c.Accounts) == 1 {
		s.Account = c.Accounts[0]
	}
	if c.Token != nil && c.Token.External {
		s.External, s.Roles = true, c.Token.Roles
	}
	if c.Token != nil && c.Token.Limit != nil && grantedBy(c.Token.Limit.Grants, "/")&sdk.PermRead == 0 {
		s.OfTokens, s.Paths = true, readRoots(c.Token.Limit.Grants)
	}
	return s
}

// managesStreams reports whether a client may set and remove the streams of an account. The owner of a space may only for
// its service accounts, because it can give any account a role.
func (t *Table) managesStreams(c *access.Caller, account string) bool {
	return (c.Token == nil || c.Token.Limit == nil) && (c.Admin || slices.Contains(c.Accounts, account) || t.ownsAccount(c, account))
}

// StreamOf returns the streams that concern a client.
func StreamOf(t *Table, who []sdk.Identity) (found sdk.LoginStream) {
	credential := CredentialOf(who)
	if s := t.streams[strings.TrimPrefix(credential, AccountOf(credential)+streamKind)]; s != nil && IsStream(who) {
		return streamOfReader(t, s)
	}
	caller := t.Caller(who)
	want := wantedStream(&caller)
	own, _ := streamLike(t, &want)
	found.ID, found.OnDemand = own.ID, t.accounts[want.Account] != nil && len(want.Paths) > 0
	for _, s := range t.streams {
		if s.ID == found.ID || t.managesStreams(&caller, s.Account) {
			found.Visible = append(found.Visible, s.ID)
		}
	}
	slices.Sort(found.Visible)
	return found
}

// CanAddStream reports whether access.AddStream is the request with which a client gets its stream.
func CanAddStream(t *Table, who []sdk.Identity) bool {
	caller := t.Caller(who)
	want := wantedStream(&caller)
	return isForWholeUser(&want) && !IsStream(who)
}

// streamOfReader describes a stream to its own reader.
func streamOfReader(t *Table, s *stream) sdk.LoginStream {
	found := sdk.LoginStream{ID: s.ID, OnDemand: s.OfTokens, Visible: []int64{s.ID}, Paths: slices.Clone(s.Paths)}
	if s.Automatic {
		found.Lacks = spacesLeftOut(t, s)
	} else if !s.OfTokens {
		found.Lacks = slices.DeleteFunc(spacesOf(t, s), func(space string) bool {
			return slices.ContainsFunc(s.Paths, func(path string) bool { return sdk.Below(space, path) || sdk.Below(path, space) })
		})
	}
	return found
}

// StreamsVersion returns the Version of AllStreams.
func StreamsVersion(t *Table) uint64 {
	last := t.StreamsChanged
	if former := t.spaces.former; len(former) > 0 {
		last = max(last, former[len(former)-1].Until)
	}
	return uint64(last) + 1
}

// AllStreams lists the streams of a table that has reached a zxid.
func AllStreams(t *Table, zxid int64) sdk.Streams {
	all := sdk.Streams{Version: StreamsVersion(t), Zxid: zxid}
	for _, name := range slices.Sorted(maps.Keys(t.streams)) {
		s := t.streams[name]
		all.List = append(all.List, sdk.Stream{ID: s.ID, Account: s.Account, Widened: s.Widened, Demoted: s.Demoted, Reader: Proves(streamCredential(s))})
	}
	for _, f := range t.spaces.former {
		all.Former = append(all.Former, sdk.FormerSpace{Path: f.Path, Zxid: f.Until})
	}
	return all
}

func (q *query) listStreams() (err *access.Error) {
	visible := StreamOf(q.Table, q.who).Visible
	q.reply.Streams, err = page(q, "stream", q.streams, func(s *stream) (access.Stream, bool) {
		return s.Stream, slices.Contains(visible, s.ID)
	})
	return err
}
