package history

import (
	"context"
	"errors"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// emptyObject is the data of a parent that a validator refuses without data, as a validator for JSON does.
const emptyObject = "{}"

// Restored says what [Restore] has done.
type Restored struct {
	Stat    sdk.Stat // of the node after the write
	Created []string // the missing parents from the top down, and then the node; nil if the node existed
	Open    []string // those of them that every client can change

	Unprotected []string // sentences about the protection that the data had, and may lack now
	Note        string   // says that the children are not restored, if the node may have had any; otherwise ""
}

// childrenNote returns the Note for a node after the write. An empty node that was deleted has most likely been a parent.
func childrenNote(path string, stat sdk.Stat, recreated bool) string {
	if stat.NumChildren == 0 && stat.Cversion == 0 && (!recreated || stat.DataLength > 0) {
		return ""
	}
	return "the children of " + path + " are left alone; 'grove rollback --recursive' restores a subtree"
}

// HiddenReaderError means that a deleted node could be read by a user whose password hash the server hides from the client.
// The client cannot name that user in an ACL, so the restored node would lock the user out. It wraps [sdk.CodeNoAuth].
type HiddenReaderError struct {
	Path string
	User string // a name of the scheme digest
}

// Error names the user, and says who can restore the node.
func (e *HiddenReaderError) Error() string {
	return e.Path + ": the user digest:" + e.User + " could read this node, and only a user of auth.super can give it back"
}

// Unwrap returns sdk.CodeNoAuth.
func (e *HiddenReaderError) Unwrap() error { return sdk.CodeNoAuth }

// NewReadersError means that a node has, or last had, readers that could not read the version to restore.
type NewReadersError string

// Error names the node and the version.
func (e NewReadersError) Error() string { return string(e) }

// Restore writes the data of an earlier version, which it finds as [Version] does, to a node as a new version. A node that
// exists keeps its ACL and its mode. If another client changes, deletes or creates the node meanwhile, Restore leaves it as
// it is, and the error wraps [sdk.CodeBadVersion], [sdk.CodeNoNode] or [sdk.CodeNodeExists]. If the data would
// get new readers, Restore writes nothing, and returns a [NewReadersError].
//
// Restore creates a deleted node again, under the same name, as a persistent node. It gets the ACL that it had last, or that
// of its parent if it was open.
//
// The history has no ACL from before feature level 6, and shows the hashes of digest users only to a superuser. Restore then
// says so in Unprotected, and uses the readers of the old node. If every client was one, the new node gets the ACL of
// its parent. Otherwise the same clients can read it; see also [HiddenReaderError]. The restoring client can then do
// everything, and so can each reader that has all permissions on the parent.
//
// Restore also creates the missing parents. They have no data, or {} if a validator refuses that. Each gets its ACL from
// its own history by the same rule, or else the ACL of the restored node. If the client cannot give it that ACL, it
// gets that of the node above. Parents that Restore has created stay if a later step fails.
func Restore(ctx context.Context, c Client, path string, version int32) (Restored, error) {
	return RestoreAt(ctx, c, path, version, anyNumber)
}

// RestoreAt is [Restore] for the version that [VersionAt] finds.
func RestoreAt(ctx context.Context, c Client, path string, version int32, number int) (Restored, error) {
	return restore(ctx, c, path, version, number, false)
}

// RestoreForNewReaders is [RestoreAt], except that it accepts new readers. With the number -1, the version alone counts.
func RestoreForNewReaders(ctx context.Context, c Client, path string, version int32, number int) (Restored, error) {
	return restore(ctx, c, path, version, number, true)
}

func restore(ctx context.Context, c Client, path string, version int32, number int, allowNewReaders bool) (Restored, error) {
	current, err := readCurrent(ctx, c, path)
	if err != nil {
		return Restored{}, err
	}
	old, err := findVersion(ctx, c, path, version, number, current)
	if err != nil {
		return Restored{}, err
	}
	warnings, err := warnOfNewReaders(ctx, c, path, old, current != nil)
	if err != nil {
		return Restored{}, err
	} else if len(warnings) > 0 && !allowNewReaders {
		return Restored{}, NewReadersError(warnings[0])
	}
	if current != nil {
		result, err := c.Do(ctx, sdk.Op{Kind: sdk.OpSetData, Path: path, Data: old.Data, Version: current.Version})
		return Restored{Stat: result.Stat, Unprotected: warnings, Note: childrenNote(path, result.Stat, false)}, err
	}
	acl, err := formerACL(ctx, c, path)
	if err != nil {
		return Restored{}, err
	}
	r := recreator{client: c, acl: acl, done: Restored{Unprotected: warnings}}
	err = r.withParents(ctx, path, func() error { return r.create(ctx, path, old.Data, acl) })
	if err != nil {
		r.done.Stat = sdk.Stat{}
		return r.done, err
	}
	r.done.Note = childrenNote(path, r.done.Stat, true)
	return r.done, nil
}

// formerACL returns the ACL for a node whose own is not known. The readers of a node's history are the node's last readers.
// It returns nil if every client was one.
func formerACL(ctx context.Context, c Client, path string) ([]sdk.ACL, error) {
	kept, err := c.Do(ctx, sdk.Op{Kind: sdk.OpGetACL, Path: changesPath(path)})
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(kept.ACL, func(a sdk.ACL) bool { return a.Identity == sdk.Anyone && a.Perms&sdk.PermRead != 0 }) {
		return nil, nil
	}
	me, err := c.Do(ctx, sdk.Op{Kind: sdk.OpWhoAmI})
	if err != nil {
		return nil, err
	}
	var names []string
	for _, identity := range me.Who {
		if identity.Scheme == sdk.SchemeDigest {
			names = append(names, identity.ID)
		}
	}
	readers, other := sdk.WithoutHidden(kept.ACL, names...)
	if other != "" {
		return nil, &HiddenReaderError{Path: path, User: other}
	}
	above, err := aclAbove(ctx, c, path)
	acl := []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "auth"}}}
	for _, reader := range readers {
		if reader.Perms&sdk.PermRead == 0 { // world:anyone without permissions, in a history that only superusers read
			continue
		}
		if owner := (sdk.ACL{Perms: sdk.PermAll, Identity: reader.Identity}); slices.Contains(above, owner) {
			reader = owner // it could replace the node anyway
		}
		acl = append(acl, reader)
	}
	return acl, err
}

// aclAbove returns the ACL of the nearest node above a path that exists, or nil if the client may not read it.
func aclAbove(ctx context.Context, c Client, path string) ([]sdk.ACL, error) {
	acl, err := sdk.InheritedACL(ctx, c, path)
	if hidden, ok := errors.AsType[*sdk.HiddenACLError](err); ok {
		return hidden.Shown, nil
	}
	return acl, err
}

// recreator creates a node and its missing parents.
type recreator struct {
	client Client
	acl    []sdk.ACL // of the node, and of a parent without a history
	done   Restored  // the paths of the nodes that it has created, and the Stat of the last
}

// create creates one persistent node with its last ACL. If that is not known, it gets acl, or for nil that of its parent.
func (r *recreator) create(ctx context.Context, path string, data []byte, acl []sdk.ACL) error {
	last, known, err := lastACL(ctx, r.client, path)
	if err != nil {
		return err
	}
	if known {
		acl = last
	}
	open := slices.Contains(acl, sdk.OpenACL()[0])
	if acl == nil {
		above, err := aclAbove(ctx, r.client, path)
		if err != nil {
			return err
		}
		open = slices.Equal(above, sdk.OpenACL())
	}
	result, err := sdk.DoInheriting(ctx, r.client, sdk.Op{Kind: sdk.OpCreate2, Path: path, Data: data, ACL: acl})
	if err == nil {
		r.done.Stat, r.done.Created = result.Stat, append(r.done.Created, path)
		if !known {
			r.done.Unprotected = append(r.done.Unprotected, path+" has a new ACL, because the history cannot give you its former protection")
		}
		if open {
			r.done.Open = append(r.done.Open, path)
		}
	}
	return err
}

// withParents calls create, which creates path. If parents are missing, it creates them and calls create again.
func (r *recreator) withParents(ctx context.Context, path string, create func() error) error {
	for {
		if err := create(); !errors.Is(err, sdk.CodeNoNode) {
			return err
		}
		missing, err := sdk.MissingParents(ctx, r.client, path)
		for i := 0; i < len(missing) && err == nil; i++ {
			if err = r.createParent(ctx, missing[i]); errors.Is(err, sdk.CodeNodeExists) { // another client was faster
				err = nil
			}
		}
		if err != nil && !errors.Is(err, sdk.CodeNoNode) {
			return err
		}
	}
}

// createParent creates a node whose data does not matter.
func (r *recreator) createParent(ctx context.Context, path string) error {
	acl, err := formerACL(ctx, r.client, path)
	switch {
	case errors.Is(err, sdk.CodeNoNode), errors.Is(err, sdk.CodeNoAuth):
		acl = r.acl
	case err != nil:
		return err
	}
	err = r.create(ctx, path, nil, acl)
	if errors.Is(err, sdk.CodeInvalidACL) { // the client has no login for which "auth" could stand
		acl = nil
		err = r.create(ctx, path, nil, acl)
	}
	if errors.Is(err, sdk.CodeBadArguments) {
		err = r.create(ctx, path, []byte(emptyObject), acl)
	}
	return err
}
