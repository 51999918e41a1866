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
func streamName(s *access.Stream) string { return strconv.FormatInt(s.ID, 10) }

func streamCredential(s *access.Stream) string { return s.Account + streamKind + streamName(s) }

// IsStream reports whether some identities are those of a stream.
func IsStream(who []sdk.Identity) bool {
	credential := CredentialOf(who)
	return strings.HasPrefix(credential[len(AccountOf(credential)):], streamKind)
}

// newStreamLogin returns the entry for the credential of a stream.
func newStreamLogin(s *access.Stream) credential {
	return newLogin(s.Account, &token{Token: access.Token{Account: s.Account, Limit: &access.Limit{Grants: readGrants(s.Paths)}}})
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
func wantedStream(c *access.Caller) (s access.Stream) {
	if len(c.Accounts) == 1 {
		s.Account = c.Accounts[0]
	}
	if c.Token != nil && c.Token.Limit != nil && grantedBy(c.Token.Limit.Grants, "/")&sdk.PermRead == 0 {
		s.OfTokens, s.Paths = true, readRoots(c.Token.Limit.Grants)
	}
	return s
}

// streamLike returns the index of the account's stream for the same logins as want, or -1.
func (a *account) streamLike(want *access.Stream) int {
	return slices.IndexFunc(a.Streams, func(s access.Stream) bool {
		return s.OfTokens == want.OfTokens && (!s.OfTokens || slices.Equal(s.Paths, want.Paths))
	})
}

// managesStreams reports whether a client may set and remove the streams of an account. The owner of a space may not for
// others, because it can give any account a role.
func managesStreams(c *access.Caller, account string) bool {
	return (c.Token == nil || c.Token.Limit == nil) && (c.Admin || slices.Contains(c.Accounts, account))
}

// StreamOf returns the streams that concern a client.
func StreamOf(t *Table, who []sdk.Identity) (found sdk.LoginStream) {
	if _, name, _ := strings.Cut(CredentialOf(who), streamKind); IsStream(who) && t.streams[name] != nil {
		return streamOfReader(t, t.streams[name])
	}
	caller := t.Caller(who)
	want := wantedStream(&caller)
	if a := t.accounts[want.Account]; a != nil {
		found.OnDemand = len(want.Paths) > 0
		if i := a.streamLike(&want); i >= 0 {
			found.ID = a.Streams[i].ID
		}
	}
	for _, s := range t.streams {
		if s.ID == found.ID || managesStreams(&caller, s.Account) {
			found.Visible = append(found.Visible, s.ID)
		}
	}
	slices.Sort(found.Visible)
	return found
}

// streamOfReader describes a stream to its own reader.
func streamOfReader(t *Table, s *access.Stream) sdk.LoginStream {
	found := sdk.LoginStream{ID: s.ID, OnDemand: s.OfTokens, Visible: []int64{s.ID}, Paths: slices.Clone(s.Paths)}
	if !s.OfTokens {
		found.Lacks = slices.DeleteFunc(spacesOf(t, t.accounts[s.Account]), func(space string) bool {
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
	q.reply.Streams, err = page(q, "stream", q.streams, func(s *access.Stream) (access.Stream, bool) {
		return *s, slices.Contains(visible, s.ID)
	})
	return err
}
