// Package keypath converts between etcd's keys and the paths of nodes.
//
// The key /app/db is the node ROOT/app/db. A key is split at its slashes, and each part is escaped:
//
//	%, and bytes that a path may not contain   %XX
//	an empty part                              %
//	. and ..                                   %2E and %2E%2E
//
// A key without a leading slash lies below ROOT/%-. A node whose path is not the exact escaping of a key has no key.
package keypath

import (
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/grove-coordination/grove/sdk"
)

// relative is the name of the parent of the keys that do not begin with a slash.
const relative = "%-"

// Root is the path of the node below which the keys lie.
type Root string

// Path returns the path of a key, which must not be empty.
func (r Root) Path(key string) string {
	var path strings.Builder
	path.Grow(len(r) + len(key) + 1 + len(relative))
	path.WriteString(string(r))
	rest, absolute := strings.CutPrefix(key, "/")
	if !absolute {
		path.WriteString("/" + relative)
	}
	for part := range strings.SplitSeq(rest, "/") {
		path.WriteByte('/')
		escape(&path, part)
	}
	return path.String()
}

func escape(path *strings.Builder, part string) {
	const digits = "0123456789ABCDEF"
	if part == "" {
		path.WriteByte('%')
		return
	}
	dots := part == "." || part == ".."
	for part != "" {
		r, size := utf8.DecodeRuneInString(part)
		if plain := r >= ' ' && r <= '~'; !dots && r != '%' && (plain || sdk.ValidatePath("/"+part[:size]) == nil) {
			path.WriteString(part[:size])
		} else {
			for _, b := range []byte(part[:size]) {
				path.Write([]byte{'%', digits[b>>4], digits[b&15]})
			}
		}
		part = part[size:]
	}
}

// Key returns the key of the node at a path, if it has one. The key may share memory with the path.
func (r Root) Key(path string) (key string, ok bool) {
	rest, ok := strings.CutPrefix(path, string(r))
	if !ok || !strings.HasPrefix(rest, "/") {
		return "", false
	}
	if !strings.Contains(rest, "%") {
		return rest, true
	}
	parts := strings.Split(strings.TrimPrefix(rest, "/"+relative+"/"), "/")
	for i, part := range parts {
		parts[i], _ = url.PathUnescape(part) // "" for a lone %, and for a mistake, which the comparison below finds
	}
	key = strings.Join(parts, "/")
	return key, key != "" && r.Path(key) == path
}

// Parent returns the path of the deepest node that is above all keys with a prefix.
func (r Root) Parent(prefix string) string {
	switch slash := strings.LastIndexByte(prefix, '/'); {
	case slash > 0:
		return r.Path(prefix[:slash])
	case slash < 0 && prefix != "":
		return string(r) + "/" + relative
	}
	return string(r)
}
