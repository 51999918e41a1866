package rights

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"

	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/sdk"
)

// Record says what a stream may hold, apart from ACLs.
type Record struct {
	Owner   string     // the account, which ACLs can name; "" for the shared stream
	Paths   sdk.Rights // it may hold the nodes that these allow to read
	Version Version

	external bool     // Grove purges nothing on its server
	history  *history // nil unless the Grove server keeps one
}

// history has the events that a comparison of two versions would miss. The Grove server notes them for the streams that it
// lists.
type history struct {
	added     int64             // the zxid at which the stream was added
	widened   int64             // the last zxid at which it has gained nodes
	forfeited []sdk.FormerSpace // it may keep no value of such a subtree up to that zxid
}

// Shared returns the record of the stream that all clients share, from the rights of a client without a login.
func Shared(anonymous sdk.Rights) Record { return Record{Paths: anonymous} }

// OfAccount returns the record of the listed stream with an id, from the rights of its sdk.Stream.Reader.
func OfAccount(all sdk.Streams, id int64, paths sdk.Rights) Record {
	h := &history{added: id}
	r := Record{Paths: paths, Version: Version{all.Zxid, strconv.FormatUint(paths.Version, 10)}, history: h}
	for _, s := range all.List {
		if s.ID == id {
			r.Owner, h.widened, h.forfeited = s.Account, s.Widened, []sdk.FormerSpace{{Path: "/", Zxid: s.Demoted}}
		}
	}
	for _, space := range all.Former {
		if spaces.ReadsBelow(paths, space.Path) {
			h.forfeited = append(h.forfeited, space)
		}
	}
	return r
}

// OfToken returns the record of a stream on an external server that has what a token may read.
func OfToken(who []sdk.Identity, paths sdk.Rights) Record {
	r := Record{Owner: spaces.AccountOf(who), Paths: paths, external: true}
	r.Version.digest = r.digest()
	return r
}

func (r Record) reads(path string) bool { return r.Paths.At(path)&sdk.PermRead != 0 }

// hidden returns the roots of the subtrees that the stream may not read.
func (r Record) hidden() (roots []string) {
	for _, s := range r.Paths.Subtrees {
		if s.Perms&sdk.PermRead == 0 {
			roots = append(roots, s.Path)
		}
	}
	return roots
}

// readableKeys returns the ranges of keys that the stream may read, without other permissions.
func (r Record) readableKeys() (keys []sdk.KeyPerm) {
	for _, k := range r.Paths.Keys {
		if k.Perms &= sdk.PermRead; k.Perms != 0 {
			keys = append(keys, k)
		}
	}
	return keys
}

// exceeds reports whether r may include a node that other does not, or has lost the changes of a space since.
func (r Record) exceeds(other Record) bool {
	gained := func(s sdk.SubtreePerm) bool { return r.reads(s.Path) && !other.reads(s.Path) }
	keys := other.readableKeys()
	return r.Owner != other.Owner || r.Paths.Admin && !other.Paths.Admin ||
		r.Paths.SpaceRemoved > other.Paths.SpaceRemoved ||
		slices.ContainsFunc(r.Paths.Subtrees, gained) || slices.ContainsFunc(other.Paths.Subtrees, gained) ||
		slices.ContainsFunc(r.readableKeys(), func(k sdk.KeyPerm) bool { return !slices.Contains(keys, k) })
}

// digest returns a text that differs if the stream may read other nodes or changes. Rights to write do not change it.
// Streams store it, so another formula would give each of them a gap.
func (r Record) digest() string {
	sum := sha256.New()
	fmt.Fprintf(sum, "%q%t%d", r.Owner, r.Paths.Admin, r.Paths.SpaceRemoved)
	for _, s := range r.Paths.Subtrees {
		if parent, _ := sdk.SplitPath(s.Path); s.Path == "/" || r.reads(s.Path) != r.reads(parent) {
			fmt.Fprintf(sum, "%q%t", s.Path, r.reads(s.Path))
		}
	}
	for _, k := range r.readableKeys() {
		fmt.Fprintf(sum, "%q%q", k.Root, k.Span)
	}
	return hex.EncodeToString(sum.Sum(nil)[:12])
}
