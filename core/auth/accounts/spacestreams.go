package accounts

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// With nats.account_streams set to spaces, the paths of a new stream follow its user's roles, so the stream does not store
// every public write. The paths only grow: the stream's rights already exclude a space whose role is gone.

// pathsWithRoles returns the paths of a stream, and the spaces and public paths that its roles may read. It returns the root
// for an administrator, for roles on etcd's keys, and if the paths exceed a limit.
func pathsWithRoles(t *Table, s stream) []string {
	login := newStreamLogin(&s)
	reach := t.reachOf(&login)
	var granted []string
	for _, g := range reach.grants {
		if space := t.SpaceOf(g.path); space != nil {
			granted = append(granted, space.Path)
		} else if g.perms&sdk.PermRead != 0 && !isUnpublished(g.path) {
			granted = append(granted, g.path)
		}
	}
	var err *access.Error
	s.Paths, err = streamPaths(merged(s.Paths, granted, nil))
	if err != nil || reach.admin || len(reach.keys) > 0 || pathBytes(streamsWith(t, s)) > access.MaxStreamBytes {
		return []string{"/"}
	}
	return s.Paths
}

// followRoles adds the paths of new roles to a stream with FollowsRoles.
func (e *edit) followRoles(s stream) {
	if !s.FollowsRoles {
		return
	}
	if paths := pathsWithRoles(e.Table, s); !slices.Equal(paths, s.Paths) {
		s.Paths, e.StreamsChanged = paths, e.at.Zxid
		putStream(e.Table, s)
	}
}
