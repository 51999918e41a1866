package access

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// The clients of a frontend for keys, such as etcd's, manage accounts and roles of their own, whose names KeyName returns.
// Such an account proves no identity that an ACL can name, and has only roles of the same root. Such a role grants ranges of
// the root's keys. Both count only between EnableKeys and DisableKeys.

// RootName is the name of the user and of the role that manage the others of a root. The role grants all keys.
const RootName = "root"

// KeyName returns the name of the account or role that the clients of a root know by a name: etcd/app for app at /etcd.
func KeyName(root sdk.KeyRoot, name string) string {
	return escape(strings.TrimPrefix(string(root), "/"), ":,") + "/" + escape(name, ":,/")
}

// KeyUser returns the identity of a root's user. The frontend may claim it for a client whose certificate has that name.
func KeyUser(root sdk.KeyRoot, name string) sdk.Identity {
	return sdk.Identity{Scheme: sdk.SchemeKeys, ID: KeyName(root, name)}
}

// KeysFrontend returns the identity with which a frontend says that a request comes from a client of the root.
func KeysFrontend(root sdk.KeyRoot) sdk.Identity { return KeyUser(root, "") }

// SplitKeyName is the reverse of KeyName. It reports false for the name of any other account or role.
func SplitKeyName(full string) (root sdk.KeyRoot, name string, ok bool) {
	slash := strings.LastIndexByte(full, '/')
	if slash <= 0 {
		return "", "", false
	}
	path, _ := url.PathUnescape(full[:slash]) // the comparison below finds a mistake
	name, _ = url.PathUnescape(full[slash+1:])
	if root = sdk.KeyRoot("/" + path); KeyName(root, name) != full || sdk.ValidatePath(string(root)) != nil {
		return "", "", false
	}
	return root, name, true
}

// escape writes %, blanks, some other characters and all that is not printable ASCII as %XX.
func escape(text, also string) string {
	var out strings.Builder
	for _, b := range []byte(text) {
		if b <= ' ' || b > '~' || b == '%' || strings.IndexByte(also, b) >= 0 {
			fmt.Fprintf(&out, "%%%02X", b)
		} else {
			out.WriteByte(b)
		}
	}
	return out.String()
}

// KeyText is a key, which may have any bytes. As a text it has %XX for %, blanks and all that is not printable ASCII.
type KeyText string

// String returns the key as a text.
func (k KeyText) String() string { return escape(string(k), "") }

// MarshalText implements encoding.TextMarshaler.
func (k KeyText) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (k *KeyText) UnmarshalText(text []byte) error {
	key, err := url.PathUnescape(string(text))
	*k = KeyText(key)
	return err
}

// Range allows operations on the node of each key in a span, and on no other node above or below it. Start and End are those
// of sdk.KeySpan.
type Range struct {
	Start KeyText `json:"start"`
	End   KeyText `json:"end,omitempty"`
	Perms Perms   `json:"perms"`
}

// Span returns the keys of the range.
func (r Range) Span() sdk.KeySpan { return sdk.KeySpan{Start: string(r.Start), End: string(r.End)} }

// String describes the range in one word: KEY, PREFIX* or [START,END), and the permissions.
func (r Range) String() string {
	switch span := r.Span(); {
	case span.Single():
		return fmt.Sprintf("key=%v:%v", r.Start, r.Perms)
	case span == sdk.KeyPrefix(span.Start):
		return fmt.Sprintf("keys=%v*:%v", r.Start, r.Perms)
	case span.End == "\x00":
		return fmt.Sprintf("keys=[%v,):%v", r.Start, r.Perms)
	}
	return fmt.Sprintf("keys=[%v,%v):%v", r.Start, r.End, r.Perms)
}

// KeyAccess is the state of the accounts and roles of a root.
type KeyAccess struct {
	Enabled bool   `json:"enabled,omitempty"`
	Changes uint64 `json:"changes,omitempty"` // of the accounts and roles; DisableKeys counts too
}

// The limits of a role of keys. The users of keys also get at most half of the cluster's accounts, roles and tokens.
const (
	MaxRanges     = 1024     // of one role
	MaxRangeBytes = 64 << 10 // of their keys
)
