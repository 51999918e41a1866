package protection

import (
	"context"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// PublicPerms returns what an ACL allows to every client.
func PublicPerms(acl []sdk.ACL) (perms sdk.Perm) {
	for _, entry := range acl {
		if entry.Identity == sdk.Anyone {
			perms |= entry.Perms
		}
	}
	return perms
}

// opensToWriters reports whether every client can change a node that a space has protected, or that moves, and could
// not before.
func opensToWriters(c Copied, before, after rights) bool {
	gained := PublicPerms(c.ToACL) &^ sdk.PermRead
	if gained == 0 || after.spaceOf(c.To).Name != "" {
		return false
	}
	return before.spaceOf(c.From).Name != "" || c.Moved && gained&^PublicPerms(c.FromACL) != 0
}

// knownReaders finds out who can read the originals of nodes that leave their space.
type knownReaders struct {
	c      Session // of the originals; nil for those of a file
	before rights
	writer access.Caller // has the data already

	below map[sdk.Identity]string // a path at and below which a role lets the identity read
	err   error                   // of the first request that has failed
}

// lacksAReader reports whether the ACL of a copy outside all spaces admits a client that may be unable to read the original.
func (k *knownReaders) lacksAReader(ctx context.Context, c Copied) bool {
	return c.ToACL == nil || slices.ContainsFunc(c.ToACL, func(entry sdk.ACL) bool {
		return entry.Perms&(sdk.PermRead|sdk.PermAdmin) != 0 && !k.reads(ctx, entry.Identity, c.From)
	})
}

// reads reports whether an identity surely has a role with which it reads an original.
func (k *knownReaders) reads(ctx context.Context, id sdk.Identity, path string) bool {
	caller := k.before.caller
	switch root, asked := k.below[id]; {
	case id.Scheme == "auth", id.Scheme == sdk.SchemeSASL && slices.Contains(k.writer.Accounts, id.ID):
		return true
	case asked && sdk.Below(path, root):
		return true
	case id.Scheme != sdk.SchemeSASL, k.c == nil, k.err != nil:
		return false
	case !caller.Admin && !slices.Contains(caller.Owns, k.before.spaceOf(path).Name): // the server would refuse the question
		return false
	}
	// The root of the space represents all its nodes, so that a large copy needs only one request for most readers.
	for _, subject := range []string{k.before.spaceOf(path).Path, path} {
		var reply access.Reply
		k.err = ask(ctx, func(ctx context.Context) (err error) {
			reply, err = access.Do(ctx, k.c, access.Request{Do: access.Can, Name: id.Scheme + ":" + id.ID, Operation: "read", Path: subject})
			return err
		})
		if k.err != nil {
			return false
		}
		if reply.Decision != nil && reply.Decision.Allowed {
			k.below[id] = subject
			return true
		}
	}
	return false
}
