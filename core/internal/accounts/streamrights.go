package accounts

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// A frontend that compares a stream's rights misses a role that is taken and given back between two looks, although the feed
// has left changes out meanwhile. So Apply notes when a stream gains nodes.

// streamRights is what a stream may read.
type streamRights struct{ sdk.Rights }

func rightsOfStream(t *Table, s *access.Stream) streamRights {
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
		if ofAccount && s.Account == account || r.Do == access.ChangeRole && slices.Contains(e.accounts[s.Account].Roles, r.Name) {
			before[name] = rightsOfStream(e.Table, s)
		}
	}
	return before
}

// noteStreamRights compares the rights of some streams with those before the change.
func (e *edit) noteStreamRights(before map[string]streamRights) {
	for name, was := range before { // the order changes nothing
		s := *e.streams[name]
		switch now := rightsOfStream(e.Table, &s); {
		case was.Admin && !now.Admin:
			s.Demoted = e.at.Zxid
		case now.Version == was.Version, !now.exceeds(was):
			continue
		}
		a := *e.accounts[s.Account]
		s.Widened, e.StreamsChanged, a.Streams = e.at.Zxid, e.at.Zxid, slices.Clone(a.Streams)
		a.Streams[a.streamLike(&s)] = s
		e.Table.putAccount(&a)
	}
}
