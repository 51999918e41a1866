package core

import (
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
)

const maxRightsChanges = 1024 // in a rightsLog

// rightsLog has this member's latest changes of rights, because the state has only the current rights. The lock of the
// state guards it.
type rightsLog struct {
	floor   int64          // the log has all changes after this zxid
	changes []rightsChange // the oldest first
}

type rightsChange struct {
	zxid     int64
	audience accounts.Audience
}

func (l *rightsLog) add(zxid int64, audience accounts.Audience) {
	if len(l.changes) == maxRightsChanges {
		l.floor, l.changes = l.changes[0].zxid, l.changes[1:]
	}
	l.changes = append(l.changes, rightsChange{zxid, audience})
}

// reset starts the log again for a state that has replaced another.
func (l *rightsLog) reset(s *fsm.State) {
	*l = rightsLog{}
	if s.Accounts.Version() > 0 {
		l.floor = s.Zxid
	}
}

// affects reports whether a reader of some subtrees may have had other rights at any time after a zxid. A right that has
// returned counts too, because each page of a snapshot is read with the rights of its moment.
func (l *rightsLog) affects(s *fsm.State, after int64, who []sdk.Identity, roots []string) bool {
	return after < l.floor || slices.ContainsFunc(l.changes, func(c rightsChange) bool {
		return c.zxid > after && c.audience.Includes(s.Accounts, who, roots)
	})
}

// feedRights implements sdk.Following.RightsAfter for one feed. The feed calls check under the same lock as it filters
// changes, so it filters all of them with the same rights.
type feedRights struct {
	login    *readerLogin
	roots    []string
	readable accounts.Readable
	version  uint64 // logins.rightsVersion when readable was made
	changed  bool
}

// newFeedRights starts from the current rights. The caller holds the state, and has refreshed the login.
func newFeedRights(s *fsm.State, login *readerLogin, want sdk.Following) *feedRights {
	roots := rootsOfPatterns(want.Paths)
	return &feedRights{
		login: login, roots: roots, version: login.all.rightsVersion,
		readable: accounts.ReadableOf(s.Accounts, s.Zxid, login.who, roots),
		changed:  login.all.rightsLog.affects(s, *want.RightsAfter, login.who, roots),
	}
}

// check returns a gap once the reader may read other nodes. The caller holds the state, and has refreshed the login.
func (f *feedRights) check(s *fsm.State) error {
	if version := f.login.all.rightsVersion; !f.changed && version != f.version {
		now := accounts.ReadableOf(s.Accounts, s.Zxid, f.login.who, f.roots)
		f.changed = now.Differs(f.readable)
		f.readable, f.version = now, version
	}
	if f.changed {
		return rightsGap{s.Zxid}
	}
	return nil
}

// rightsGap is sdk.ErrRightsChanged, and a *sdk.CompactedError for callers that treat all gaps alike.
type rightsGap struct{ zxid int64 }

func (g rightsGap) Error() string {
	return fmt.Sprintf("%v by zxid %#x: read the nodes again", sdk.ErrRightsChanged, g.zxid)
}

func (g rightsGap) Unwrap() []error {
	return []error{sdk.ErrRightsChanged, &sdk.CompactedError{Floor: g.zxid}}
}

// rootsOfPatterns returns subtrees that have all nodes that some patterns match. Without a pattern, all nodes match.
func rootsOfPatterns(patterns []string) (roots []string) {
	for _, pattern := range patterns {
		root, _, wild := strings.Cut(pattern, "*")
		if wild {
			root = root[:max(strings.LastIndexByte(root, '/'), 1)]
		}
		roots = append(roots, root)
	}
	if roots == nil {
		return []string{"/"}
	}
	return roots
}
