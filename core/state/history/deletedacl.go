package history

import (
	"slices"
	"unicode/utf8"

	"github.com/grove-coordination/grove/core/auth/public"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// maxACLText limits the bytes that an ACL adds to an entry.
const maxACLText = 4 << 10

// deletedKeys returns the keys with which the entry of a delete describes the node, each after a comma.
func (k *Keeper) deletedKeys(e *tree.Effect) []byte {
	text, a := k.deletedACL(e), e.Attributes
	if !k.KeepsKinds || a == nil {
		return text
	}
	if a.Sequence != 0 {
		text = appendNumber(text, `,"sequence":`, a.Sequence)
	}
	if a.TTL != 0 {
		text = appendNumber(text, `,"ttl":`, a.TTL)
	}
	if a.Lease != 0 {
		text = appendNumber(text, `,"lease":`, a.Lease)
	}
	if a.Container {
		text = append(text, `,"container":true`...)
	}
	return text
}

// deletedACL returns the key "acl" for the entry of a delete: the ACL as the node's readers could see it, without hashes.
// The list is empty for the open ACL. It returns nil for other effects, and for an ACL that an entry cannot hold.
func (k *Keeper) deletedACL(e *tree.Effect) []byte {
	if !k.KeepsACLs || e.Kind != sdk.Deleted || len(e.ACL) == 0 {
		return nil
	}
	if slices.Equal(e.ACL, sdk.OpenACL()) {
		return []byte(`,"acl":[]`)
	}
	text := []byte(`,"acl":[`)
	for _, entry := range e.ACL {
		id := entry.Masked()
		if len(id.ID) > maxACLText || !utf8.ValidString(id.ID) || public.Identity(entry.Identity) != entry.Shown() {
			return nil
		}
		text = appendNumber(text, `{"perms":`, int64(entry.Perms))
		text = appendText(append(text, `,"scheme":`...), id.Scheme)
		text = append(appendText(append(text, `,"id":`...), id.ID), "},"...)
		if len(text) > maxACLText {
			return nil
		}
	}
	return append(text[:len(text)-1], ']')
}
