package accounts

import (
	"maps"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// A frontend that compares a stream's rights misses a role that is taken and given back between two looks, although the feed
// has left changes out meanwhile. So Apply notes when a stream gains nodes.

// streamRights is what a stream may read.
type streamRights struct{ sdk.Rights }

func rightsOfStream(t *Table, s *stream) streamRights {
	return streamRights{t.AllRights(Proves(streamCredential(s)))}
}

// exceeds reports whether some rights include a node that others do not.
func (r streamRights) exceeds(other streamRights) bool {
	gained := func(s sdk.SubtreePerm) bool { return r.At(s.Path)&^other.At(s.Path)&sdk.PermRead != 0 }
	return r.Admin && !other.Admin || slices.ContainsFunc(r.Subtrees, gained) || slices.ContainsFunc(other.Subtrees, gained) ||
		slices.ContainsFunc(r.Keys, func(k sdk.KeyPerm) bool { return !slices.Contains(other.Keys, k) })
}

// streamsBefore returns the rights of the streams to which a request may give more, by their names. A removed space is
// recorded by itself.
func (e *edit) streamsBefore(r *access.Request) map[string]streamRights {
	ofAccount := r.Do == access.SetStream || r.Do == access.ChangeAccount && len(r.Roles)+len(r.RemoveRoles) > 0
	account, _ := ownName(&e.caller, r.Name) // the request fails then
	before := map[string]streamRights{}
	for name, s := range e.streams {
		ofRole := r.Do == access.ChangeRole || r.Do == access.AddRole && s.External // a provider can name a role before it exists
		if ofAccount && s.Account == account || ofRole && slices.Contains(e.rolesOf(e.credentials[streamCredential(s)]), r.Name) {
			before[name] = rightsOfStream(e.Table, s)
		}
	}
	return before
}

// noteStreamRights compares the rights of some streams with those before the change.
func (e *edit) noteStreamRights(before map[string]streamRights) {
	for _, name := range slices.Sorted(maps.Keys(before)) { // the streams of a user share the limit of paths
		e.followRoles(*e.streams[name])
		was := before[name]
		s := *e.streams[name]
		switch now := rightsOfStream(e.Table, &s); {
		case was.Admin && !now.Admin:
			s.Demoted = e.at.Zxid
		case now.Version == was.Version, !now.exceeds(was):
			continue
		}
		s.Widened, e.StreamsChanged = e.at.Zxid, e.at.Zxid
		putStream(e.Table, s)
	}
}
