package kv

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// ValidBucketName reports whether a name has only the characters that NATS allows in the name of a bucket.
func ValidBucketName(name string) bool {
	return !strings.ContainsFunc(name, func(r rune) bool { return r >= 0x80 || !plainInKey(byte(r)) || r == '=' })
}

// reservedPrefix starts the keys that NATS reserves.
const reservedPrefix = "_kv"

// keyOf returns the key of a node: the components of its path below root, joined by dots. A byte outside [-_=A-Za-z0-9]
// becomes /XX, and so does the first byte of reservedPrefix. The slash is the only other character that a key may have, and
// no name has one. It returns false if the key would be too long.
func keyOf(root, path string) (key string, ok bool) {
	rest := strings.TrimPrefix(strings.TrimPrefix(path, strings.TrimSuffix(root, "/")), "/")
	out := make([]byte, 0, len(rest))
	for i := range len(rest) {
		switch c := rest[i]; {
		case c == '/':
			out = append(out, '.')
		case plainInKey(c) && (i > 0 || !strings.HasPrefix(rest, reservedPrefix)):
			out = append(out, c)
		default:
			out = fmt.Appendf(out, "/%02X", c)
		}
	}
	if len(out) == 0 || len(out) > message.MaxSubject {
		return "", false
	}
	return string(out), true
}

// pathOf returns the path of the node that has a key. It returns false if no node can have the key.
func pathOf(root, key string) (path string, ok bool) {
	rest, err := url.PathUnescape(strings.NewReplacer("/", "%", ".", "/").Replace(key))
	path = sdk.JoinPath(root, rest)
	if again, ok := keyOf(root, path); err != nil || !ok || again != key || sdk.ValidatePath(path) != nil {
		return "", false
	}
	return path, true
}

func plainInKey(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '-' || c == '_' || c == '='
}
