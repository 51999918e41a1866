package kv

import (
	"strings"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

// ValidBucketName reports whether a name has only the characters that NATS allows in the name of a bucket.
func ValidBucketName(name string) bool {
	return !strings.ContainsFunc(name, func(r rune) bool { return r >= 0x80 || !plainInKey(byte(r)) || r == '=' })
}

// keyOf returns the key of a node: the components of its path below root, joined by dots. It returns false if a component
// has a byte outside [-_=A-Za-z0-9], or if the key would be too long or start with "_kv", which NATS reserves.
func keyOf(root, path string) (key string, ok bool) {
	rest := strings.TrimPrefix(strings.TrimPrefix(path, strings.TrimSuffix(root, "/")), "/")
	if rest == "" || len(rest) > message.MaxSubject || strings.HasPrefix(rest, "_kv") {
		return "", false
	}
	for i := range len(rest) {
		if c := rest[i]; c != '/' && !plainInKey(c) {
			return "", false
		}
	}
	return strings.ReplaceAll(rest, "/", "."), true
}

func plainInKey(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '-' || c == '_' || c == '='
}
