package tree

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// The schemes of identities that mean something here; ids of others are compared as they are.
const (
	schemeWorld = "world"
	schemeAuth  = "auth" // in a list only: whoever writes it
	schemeIP    = "ip"
	schemeX509  = "x509" // the subject of a client's certificate
	schemeSASL  = "sasl" // the user or principal that a SASL exchange has proved
)

// maxACL bounds the entries of a list a node may get, without duplicates and with what auth stands for. ZooKeeper has no
// such bound but the frame's, which lets one client make every permission check on a node walk 100,000 entries. Lists that
// are longer, if a tree was loaded with any, stay as they are.
const maxACL = 1024

// Permits reports whether a holder of these identities gets any of the permissions from the list. A super identity gets
// all of them, and an empty list, which no node has, gives all to everyone. It does not allocate.
func Permits(acl []sdk.ACL, who []sdk.Identity, perm sdk.Perm) bool {
	if len(acl) == 0 {
		return true
	}
	for i := range acl {
		if acl[i].Perms&perm != 0 && covers(&acl[i].Identity, who) {
			return true
		}
	}
	return sdk.IsSuper(who)
}

// covers reports whether the id of an entry stands for one of these identities.
func covers(id *sdk.Identity, who []sdk.Identity) bool {
	if *id == sdk.Anyone {
		return true
	}
	for i := range who {
		if who[i] == *id || id.Scheme == schemeIP && who[i].Scheme == schemeIP && within(who[i].ID, id.ID) {
			return true
		}
	}
	return false
}

// within reports whether an address lies in a network ("10.0.0.0/8") or is the same as an address in another spelling.
func within(address, network string) bool {
	addr, err := netip.ParseAddr(address)
	if err != nil {
		return false
	}
	prefix, ok := parseNetwork(network)
	return ok && prefix.Contains(addr.WithZone("").Unmap())
}

// parseNetwork reads the id of an ip entry: an address, or an address and the number of bits that count.
func parseNetwork(id string) (netip.Prefix, bool) {
	if strings.IndexByte(id, '/') >= 0 {
		prefix, err := netip.ParsePrefix(id)
		return prefix, err == nil
	}
	addr, err := netip.ParseAddr(id)
	if err != nil || addr.Zone() != "" {
		return netip.Prefix{}, false
	}
	addr = addr.Unmap()
	return netip.PrefixFrom(addr, addr.BitLen()), true
}

// resolveACL resolves a list for the writer. From feature level 4 on, auth does not stand for the hash of a password if the
// server has verified the same name, because the hash would still open the node after the password was replaced.
func (w *write) resolveACL(acl []sdk.ACL) ([]sdk.ACL, bool) {
	who := w.who.Identities
	if w.tree.quotas.complete && slices.ContainsFunc(acl, func(entry sdk.ACL) bool { return entry.Scheme == schemeAuth }) {
		who = slices.DeleteFunc(slices.Clone(who), func(id sdk.Identity) bool {
			return id.Scheme == sdk.SchemeDigest && slices.Contains(w.who.Identities, sdk.Identity{Scheme: schemeSASL, ID: id.Shown().ID})
		})
	}
	return resolveACL(acl, who)
}

// resolveACL turns a list as a client sends it into one that a node may have: auth stands for what the writer has proved to
// be, duplicates collapse. An empty list, one of more than maxACL entries, an unknown scheme or a malformed id spoil all of
// it. What it returns may share memory with what it was given.
func resolveACL(acl []sdk.ACL, who []sdk.Identity) ([]sdk.ACL, bool) {
	if len(acl) == 1 && acl[0].Identity == sdk.Anyone {
		return acl, true
	}
	resolved := make([]sdk.ACL, 0, len(acl))
	seen := make(map[sdk.ACL]struct{}, len(acl))
	add := func(entry sdk.ACL) {
		if _, dup := seen[entry]; !dup {
			seen[entry] = struct{}{}
			resolved = append(resolved, entry)
		}
	}
	for _, entry := range acl {
		switch {
		case entry.Scheme == schemeAuth && proved(who):
			expand(entry.Perms, who, add)
		case valid(entry.Identity):
			add(entry)
		default:
			return nil, false
		}
		if len(resolved) > maxACL {
			return nil, false
		}
	}
	return resolved, len(resolved) > 0
}

// expand gives the permissions to everything the writer has proved to be.
func expand(perms sdk.Perm, who []sdk.Identity, add func(sdk.ACL)) {
	for _, id := range who {
		if isProof(id) {
			add(sdk.ACL{Perms: perms, Identity: id})
		}
	}
}

func proved(who []sdk.Identity) bool { return slices.ContainsFunc(who, isProof) }

// isProof reports whether the identity was proved by authentication, and so is one that auth stands for. An address is
// not, and super, keys and a credential are no schemes that a list may have.
func isProof(id sdk.Identity) bool {
	switch id.Scheme {
	case schemeWorld, schemeIP, sdk.SchemeSuper, sdk.SchemeCredential, sdk.SchemeKeys:
		return false
	}
	return true
}

// valid reports whether an entry of a list may have this id.
func valid(id sdk.Identity) bool {
	switch id.Scheme {
	case schemeWorld:
		return id == sdk.Anyone
	case sdk.SchemeDigest:
		user, hash, _ := strings.Cut(id.ID, ":")
		return user != "" && hash != "" && !strings.Contains(hash, ":")
	case schemeIP:
		_, ok := parseNetwork(id.ID)
		return ok
	case schemeX509:
		return id.ID != ""
	case schemeSASL:
		return principal(id.ID)
	}
	return false
}

// principal reports whether an id may be what SASL proves: any text without an @, or a name of Kerberos, which is
// "service@REALM" or "service/host@REALM".
func principal(id string) bool {
	name, realm, found := strings.Cut(id, "@")
	return !found || strings.Count(name, "/") <= 1 && !strings.ContainsAny(realm, "/@")
}

// masked is the list without the hashes of passwords, for readers who do not administer the node.
func masked(acl []sdk.ACL) []sdk.ACL {
	acl = slices.Clone(acl)
	for i := range acl {
		acl[i].Identity = acl[i].Masked()
	}
	return acl
}

// aclList is one list, shared by all nodes that have it.
type aclList struct {
	entries []sdk.ACL // never changed
	key     string    // the entries as text, equal for equal lists
	text    int64     // see ACLBytes
	uses    int64     // nodes that have it, those included that are gone and still remembered
}

// aclEntryCost is about what an entry takes in memory beside its text. It can change only with a feature level.
const aclEntryCost = 48

// ACLBytes returns what an ACL counts in a limit: the bytes of its schemes and ids, and aclEntryCost for each entry.
func ACLBytes(acl []sdk.ACL) (bytes int64) {
	for i := range acl {
		bytes += int64(aclEntryCost + len(acl[i].Scheme) + len(acl[i].ID))
	}
	return bytes
}

// aclTable holds each list that some node has, once. A million nodes rarely have more than a handful.
type aclTable struct {
	lists  []*aclList // by number; 0 is none
	free   []number   // that no list has
	byText map[string]number
	users  map[string]int // how many entries of the lists name each user of the scheme sasl
	key    []byte         // of the list that was looked up last, to be written over
	bytes  int64          // footprint of all lists
	gone   int64          // see TakeDroppedACLBytes
}

func newACLTable() aclTable {
	return aclTable{lists: []*aclList{nil}, byText: map[string]number{}, users: map[string]int{}}
}

// at is the list with that number.
func (t *aclTable) at(n number) *aclList { return t.lists[n] }

// acquire finds or makes the one list with these entries and counts one more node that has it. The entries are cloned if
// they are kept.
func (t *aclTable) acquire(entries []sdk.ACL) number {
	t.key = appendACL(t.key[:0], entries)
	n, ok := t.byText[string(t.key)]
	if !ok {
		n = t.add(entries, string(t.key))
	}
	t.hold(n)
	return n
}

func (t *aclTable) add(entries []sdk.ACL, key string) number {
	list := &aclList{entries: make([]sdk.ACL, len(entries)), key: key, text: ACLBytes(entries)}
	for i, entry := range entries {
		id := sdk.Identity{Scheme: strings.Clone(entry.Scheme), ID: strings.Clone(entry.ID)}
		list.entries[i] = sdk.ACL{Perms: entry.Perms, Identity: id}
	}
	n := number(len(t.lists))
	if last := len(t.free) - 1; last >= 0 {
		n, t.free = t.free[last], t.free[:last]
		t.lists[n] = list
	} else {
		t.lists = append(t.lists, list)
	}
	t.byText[key] = n
	t.countUsers(list, 1)
	t.bytes += list.footprint()
	return n
}

// hold counts one more node that has the list.
func (t *aclTable) hold(n number) { t.lists[n].uses++ }

// release counts one node less.
func (t *aclTable) release(n number) {
	list := t.lists[n]
	if list.uses--; list.uses == 0 {
		delete(t.byText, list.key)
		t.countUsers(list, -1)
		t.bytes, t.gone = t.bytes-list.footprint(), t.gone+list.text
		t.lists[n], t.free = nil, append(t.free, n)
	}
}

// TakeDroppedACLBytes returns the [ACLBytes] of the lists that the tree has dropped since the last call. A caller that keeps
// the ACLs of effects must count them from then on. The result differs between servers. It needs the tree alone.
func TakeDroppedACLBytes(t *Tree) (bytes int64) {
	bytes, t.nodes.acls.gone = t.nodes.acls.gone, 0
	return bytes
}

// countUsers adds 1 or -1 for each entry of a list that names a user.
func (t *aclTable) countUsers(list *aclList, step int) {
	for _, entry := range list.entries {
		if entry.Scheme != schemeSASL {
			continue
		}
		t.users[entry.ID] += step
		if t.users[entry.ID] == 0 {
			delete(t.users, entry.ID)
		}
	}
}

// NamesUser reports whether an ACL has an entry sasl:USER. That of a deleted node counts while an image has the node, so the
// answer must decide no write.
func NamesUser(t *Tree, user string) bool { return t.nodes.acls.users[user] > 0 }

// appendACL appends the entries as snapshots and keys have them: count, then perms, scheme and id of each.
func appendACL(dst []byte, entries []sdk.ACL) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(entries)))
	for i := range entries {
		dst = binary.AppendVarint(dst, int64(entries[i].Perms))
		dst = appendString(dst, entries[i].Scheme)
		dst = appendString(dst, entries[i].ID)
	}
	return dst
}

func appendString(dst []byte, s string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(s)))
	return append(dst, s...)
}

// EachACLEntry visits the entries of the distinct ACLs in a tree, at most limit of them.
func EachACLEntry(t *Tree, limit int, visit func(sdk.ACL)) {
	for _, list := range t.nodes.acls.lists[:min(len(t.nodes.acls.lists), limit)] {
		if list == nil {
			continue
		}
		for _, entry := range list.entries {
			if limit--; limit < 0 {
				return
			}
			visit(entry)
		}
	}
}

// searchWork limits one step of a UserSearch: its nodes, entries of ACLs and bytes of paths together.
const searchWork = 1 << 16

// UserSearch finds the nodes whose ACL has an entry sasl:User. Between two steps the tree may be written, or be another one.
// The search finds every node that stays meanwhile.
type UserSearch struct {
	User string

	tree *Tree
	next number
}

// Step returns the paths of some more of these nodes, and reports whether the search has ended.
func (s *UserSearch) Step(t *Tree) (paths []string, done bool) {
	if !NamesUser(t, s.User) {
		return nil, true
	}
	if s.tree != t {
		s.tree, s.next = t, 1
	}
	nodes, list, names := &t.nodes, number(0), false // the last ACL, and whether it names the user
	for work := 0; s.next < nodes.next && work < searchWork; s.next++ {
		work++
		n := nodes.at(s.next)
		if n.acl == 0 { // a free place
			continue
		}
		if n.acl != list {
			list, names = n.acl, s.IsIn(nodes.entries(n))
			work += len(nodes.entries(n))
		}
		if names && (s.next == nodes.root || nodes.child(n.parent, nodes.name(n)) == s.next) { // an image keeps deleted nodes
			paths = append(paths, nodes.path(s.next))
			work += len(paths[len(paths)-1])
		}
	}
	return paths, s.next >= nodes.next
}

// IsIn reports whether an ACL names the user.
func (s *UserSearch) IsIn(acl []sdk.ACL) bool {
	return slices.ContainsFunc(acl, func(entry sdk.ACL) bool { return entry.Scheme == schemeSASL && entry.ID == s.User })
}
