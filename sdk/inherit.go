package sdk

import (
	"context"
	"errors"
	"slices"
	"sort"
	"strings"
)

// Doer carries out one operation, as [Caller] and the client of sdk/client do. A multi that fails is no error.
type Doer interface {
	Do(ctx context.Context, op Op) (Result, error)
}

// HiddenACLError means that a client cannot copy the ACL of a parent, because the server hides all of it, or the password
// hashes of other users. It wraps [CodeNoAuth].
type HiddenACLError struct {
	Parent string
	Shown  []ACL // as the server shows it; nil if the client may not read the parent

	// Usable is the part that the client can send: the visible entries, and its own with the scheme auth. If Shown is nil, it
	// gives a client that has logged in all permissions. It may be empty.
	Usable []ACL
	// Omitted lists the entries of Shown whose users Usable leaves out.
	Omitted []ACL
}

// Error names the parent, and says what helps.
func (e *HiddenACLError) Error() string {
	return "not authorized to see the whole ACL of " + e.Parent + ", so a new node below it cannot get that ACL; give the node an ACL"
}

// LeftOut names the users that Usable leaves out, for a warning.
func (e *HiddenACLError) LeftOut() string {
	if e.Shown == nil {
		return "all other users"
	}
	var names []string
	for _, entry := range e.Omitted {
		name := entry.Scheme + ":" + entry.Shown().ID
		if i := slices.Index(names, name); i >= 0 {
			names[i] += " (who has several entries)"
		} else {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

// Unwrap returns CodeNoAuth.
func (e *HiddenACLError) Unwrap() error { return CodeNoAuth }

// MissingParents returns the parents of a path that do not exist, from the top down. The number of its requests grows with
// the logarithm of the depth.
func MissingParents(ctx context.Context, c Doer, path string) (missing []string, err error) {
	_, unsynced := c.Do(ctx, Op{Kind: OpSync, Path: "/"}) // this server may not have a new parent yet
	if errors.Is(unsynced, CodeNoAuth) {                  // the grant of a frontend may leave out the root
		_, unsynced = c.Do(ctx, Op{Kind: OpSync, Path: parentOfNew(path)})
	}
	if unsynced != nil {
		return nil, unsynced
	}
	var parents []string
	for i := 1; i < len(path); i++ {
		if path[i] == '/' {
			parents = append(parents, path[:i])
		}
	}
	first := sort.Search(len(parents), func(i int) bool {
		if err != nil {
			return true
		}
		_, failed := c.Do(ctx, Op{Kind: OpGetACL, Path: parents[i]})
		if failed != nil && !errors.Is(failed, CodeNoNode) && !errors.Is(failed, CodeNoAuth) {
			err = failed
		}
		return errors.Is(failed, CodeNoNode)
	})
	return parents[first:], err
}

// InheritedACL returns the ACL for a node that a client creates at path without choosing one: that of the nearest parent
// that exists. The scheme auth replaces the client's own password hash if the server hides it. If the server hides more, the
// error is a [HiddenACLError]; [DoInheriting] can create a persistent node even then.
func InheritedACL(ctx context.Context, c Doer, path string) ([]ACL, error) {
	above, err := nearestParent(ctx, c, path)
	if err != nil {
		return nil, err
	}
	return above.copyFor(ctx, c)
}

// parentACL holds the ACL of a parent as the server shows it.
type parentACL struct {
	path  string
	shown []ACL // nil if the client may not read it
	gap   bool  // parents are missing between it and the new node
}

// parentOfNew returns the parent of a node that is to be created. The path of a sequential one may end with a slash.
func parentOfNew(path string) string {
	parent, _ := SplitPath(path + "0")
	return parent
}

// nearestParent reads the ACL of the nearest parent that exists. For an invalid path it returns the open ACL, so that the
// server refuses the create in its own words.
func nearestParent(ctx context.Context, c Doer, path string) (parentACL, error) {
	if ValidatePath(path+"0") != nil {
		return parentACL{shown: OpenACL()}, nil
	}
	for parent := parentOfNew(path); ; {
		result, err := c.Do(ctx, Op{Kind: OpGetACL, Path: parent})
		if errors.Is(err, CodeNoAuth) {
			result.ACL, err = nil, nil
		}
		if !errors.Is(err, CodeNoNode) || parent == "/" {
			return parentACL{path: parent, shown: result.ACL, gap: parent != parentOfNew(path)}, err
		}
		missing, err := MissingParents(ctx, c, path)
		if err != nil {
			return parentACL{}, err
		}
		parent = parentOfNew(append(missing, path)[0])
	}
}

// isWhole reports whether the server shows all of the ACL.
func (p parentACL) isWhole() bool {
	return p.shown != nil && !slices.ContainsFunc(p.shown, hidesHash)
}

// copyFor returns the ACL as a client can send it.
func (p parentACL) copyFor(ctx context.Context, c Doer) ([]ACL, error) {
	if p.isWhole() {
		return p.shown, nil
	}
	me, err := optional(ctx, c, Op{Kind: OpWhoAmI})
	if err != nil && !errors.Is(err, CodeUnimplemented) { // ZooKeeper knows whoAmI from 3.7 on
		return nil, err
	}
	hidden := &HiddenACLError{Parent: p.path, Shown: p.shown}
	if p.shown == nil && slices.ContainsFunc(me.Who, isLogin) {
		hidden.Usable = []ACL{{Perms: PermAll, Identity: Identity{Scheme: "auth"}}}
	}
	entries := make(map[Identity]int)
	for _, entry := range p.shown {
		entries[entry.Identity]++
	}
	for _, entry := range p.shown {
		if !hidesHash(entry) {
			hidden.Usable = append(hidden.Usable, entry)
			continue
		}
		own := slices.Contains(me.Who, entry.Shown())
		if own {
			hidden.Usable = append(hidden.Usable, ACL{Perms: entry.Perms, Identity: Identity{Scheme: "auth"}})
		}
		if !own || entries[entry.Identity] > 1 { // a second entry of the user may have another password
			hidden.Omitted = append(hidden.Omitted, entry)
		}
	}
	switch {
	case p.shown != nil && hidden.Omitted == nil:
		return hidden.Usable, nil
	case slices.ContainsFunc(p.shown, isPublic):
		return OpenACL(), nil
	}
	return nil, hidden
}

func hidesHash(entry ACL) bool {
	return entry.Scheme == SchemeDigest && strings.HasSuffix(entry.ID, ":x")
}

// isLogin reports whether the scheme auth stands for an identity.
func isLogin(id Identity) bool {
	return id.Scheme == SchemeDigest || id.Scheme == "sasl" || id.Scheme == "x509"
}

// isPublic reports whether an entry lets everybody read a node and create its children. Such a parent is not private.
func isPublic(entry ACL) bool {
	const shared = PermRead | PermCreate
	return entry.Identity == Anyone && entry.Perms&shared == shared
}

// optional sends a read that the server may not know. Such a server closes the connection, so optional waits for the next
// one, lest a write is sent on the old one.
func optional(ctx context.Context, c Doer, op Op) (Result, error) {
	result, err := c.Do(ctx, op)
	if errors.Is(err, CodeUnimplemented) {
		if _, lost := c.Do(ctx, Op{Kind: OpGetACL, Path: "/"}); lost != nil && !errors.Is(lost, CodeNoAuth) {
			return result, lost
		}
	}
	return result, err
}
