package own

import (
	"context"
	"errors"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// Client is what there is to do with the tree; *client.Client does it.
type Client interface {
	Create(ctx context.Context, path string, data []byte, mode sdk.CreateMode, acl []sdk.ACL) (string, error)
	GetACL(ctx context.Context, path string) ([]sdk.ACL, sdk.Stat, error)
}

// Create creates a node, and the parents that are missing, without data. What it has made stays when it fails later.
func Create(ctx context.Context, k Client, path string, data []byte) error {
	return WithACL(ctx, k, func(acl []sdk.ACL) error { return create(ctx, k, path, data, acl) })
}

// WithACL calls write with the ACL that [Create] gives to a node. It may call it twice.
func WithACL(ctx context.Context, k Client, write func(acl []sdk.ACL) error) error {
	root, _, err := k.GetACL(ctx, "/")
	if err != nil && !errors.Is(err, sdk.CodeNoAuth) {
		return err
	}
	others := sdk.ACL{Identity: sdk.Anyone}
	if IsReadable(root) {
		others.Perms = sdk.PermRead
	}
	creator := sdk.ACL{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "auth"}}
	err = write([]sdk.ACL{creator, others})
	if errors.Is(err, sdk.CodeInvalidACL) { // there is nobody whom it could name
		err = write(sdk.OpenACL())
	}
	return err
}

func create(ctx context.Context, k Client, path string, data []byte, acl []sdk.ACL) error {
	own := acl
	if path == sdk.GroveRoot && !IsOpen(acl) { // frontends, which have identities of their own, create there too
		own = []sdk.ACL{acl[0], {Perms: sdk.PermRead | sdk.PermCreate, Identity: sdk.Anyone}}
	}
	for {
		_, err := k.Create(ctx, path, data, sdk.ModePersistent, own)
		parent, _ := sdk.SplitPath(path)
		if !errors.Is(err, sdk.CodeNoNode) || parent == "" || parent == "/" {
			return err
		}
		if err := create(ctx, k, parent, nil, acl); err != nil && !errors.Is(err, sdk.CodeNodeExists) {
			return err
		}
	}
}

// Open gives the first of these nodes that anyone at all may change, or what is below it; "" when there is none.
func Open(ctx context.Context, k Client, paths ...string) (string, error) {
	for _, path := range paths {
		acl, _, err := k.GetACL(ctx, path)
		if err != nil {
			return "", err
		}
		if IsOpen(acl) {
			return path, nil
		}
	}
	return "", nil
}

// IsOpen reports whether an ACL lets every client do more than read.
func IsOpen(acl []sdk.ACL) bool { return slices.ContainsFunc(acl, anyoneChanges) }

// IsReadable reports whether an ACL lets every client read.
func IsReadable(acl []sdk.ACL) bool { return slices.ContainsFunc(acl, anyoneReads) }

func anyoneChanges(entry sdk.ACL) bool {
	return entry.Identity == sdk.Anyone && entry.Perms&^sdk.PermRead != 0
}

func anyoneReads(entry sdk.ACL) bool {
	return entry.Identity == sdk.Anyone && entry.Perms&sdk.PermRead != 0
}
