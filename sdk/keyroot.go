package sdk

import (
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"
)

// relativeKeys is the name of the parent of the keys that do not begin with a slash.
const relativeKeys = "%-"

// usualPath is the size of the buffer on the stack in which a path is built.
const usualPath = 256

// KeyRoot is the path of a counted subtree whose values are keys. It converts between keys and paths.
//
// The key /app/db is the node ROOT/app/db. A key is split at its slashes, and each part is escaped:
//
//	%, and bytes that a path may not contain   %XX
//	an empty part                              %
//	. and ..                                   %2E and %2E%2E
//
// A key without a leading slash lies below ROOT/%-. A node whose path is not the exact escaping of a key has no key.
type KeyRoot string

// Path returns the path of a key, which must not be empty.
func (r KeyRoot) Path(key string) string {
	return string(r.appendPath(make([]byte, 0, usualPath), key))
}

func (r KeyRoot) appendPath(path []byte, key string) []byte {
	path = append(path, r...)
	rest, absolute := strings.CutPrefix(key, "/")
	if !absolute {
		path = append(path, "/"+relativeKeys...)
	}
	for part := range strings.SplitSeq(rest, "/") {
		path = appendEscaped(append(path, '/'), part)
	}
	return path
}

func appendEscaped(path []byte, part string) []byte {
	const digits = "0123456789ABCDEF"
	if part == "" {
		return append(path, '%')
	}
	dots := part == "." || part == ".."
	for part != "" {
		r, size := utf8.DecodeRuneInString(part)
		if !dots && r != '%' && !isForbidden(r) {
			path = append(path, part[:size]...)
		} else {
			for _, b := range []byte(part[:size]) {
				path = append(path, '%', digits[b>>4], digits[b&15])
			}
		}
		part = part[size:]
	}
	return path
}

// Key returns the key of the node at a path, if it has one. The key may share memory with the path.
func (r KeyRoot) Key(path string) (key string, ok bool) {
	rest, ok := strings.CutPrefix(path, string(r))
	if !ok || !strings.HasPrefix(rest, "/") {
		return "", false
	}
	if !strings.Contains(rest, "%") {
		return rest, true
	}
	if key, ok = strings.CutPrefix(rest, "/"+relativeKeys+"/"); ok && key != "" && !strings.Contains(key, "%") {
		return key, true
	}
	key = strings.TrimPrefix(rest, "/"+relativeKeys+"/")
	key, _ = url.PathUnescape(strings.TrimSuffix(strings.ReplaceAll(key, "%/", "/"), "%")) // without the % of empty parts
	if key == "" || string(r.appendPath(make([]byte, 0, usualPath), key)) != path {
		return "", false
	}
	return key, true
}

// Parent returns the path of the deepest node that is above all keys with a prefix.
func (r KeyRoot) Parent(prefix string) string {
	switch slash := strings.LastIndexByte(prefix, '/'); {
	case slash > 0:
		return r.Path(prefix[:slash])
	case slash < 0 && prefix != "":
		return string(r) + "/" + relativeKeys
	}
	return string(r)
}

// Events returns the revision that a transaction of the feed has given to the subtree, or 0, and one event for each key
// that it has changed. The events share their data with the transaction. Previous has nil data if the feed does not know
// it.
func (r KeyRoot) Events(t *Transaction) (revision int64, events []KeyEvent) {
	var first map[string]int // the index of each key's event; a multi can write a node several times, and the last write counts
	if len(t.Changes) > 1 {
		first = make(map[string]int, len(t.Changes))
	}
	for i := range t.Changes {
		c := &t.Changes[i]
		if c.Counted == nil || c.Path == string(r) || !Below(c.Path, string(r)) {
			continue
		}
		revision = c.Counted.Revision
		name, ok := r.Key(c.Path)
		if !ok {
			continue
		}
		key := Key{Key: name, Data: c.Data, Value: c.Counted.After}
		key.Modified = revision // also of a delete
		if at, again := first[name]; again {
			events[at].Key = key
			continue
		}
		if first != nil {
			first[name] = len(events)
		}
		if events == nil {
			events = make([]KeyEvent, 0, len(t.Changes)-i)
		}
		events = append(events, KeyEvent{Key: key, Previous: previousKey(name, c)})
	}
	events = slices.DeleteFunc(events, func(e KeyEvent) bool { return e.Previous == nil && e.Key.Writes == 0 })
	if len(events) > 0 && events[0].Key.Writes == 0 && events[0].Key.Lease != 0 { // the end of a lease deletes its keys in their order
		slices.SortFunc(events, func(a, b KeyEvent) int { return strings.Compare(a.Key.Key, b.Key.Key) })
		for i := range events {
			events[i].Key.Lease = 0
		}
	}
	return revision, events
}

func previousKey(name string, c *Change) *Key {
	if c.Counted.Before.Writes == 0 {
		return nil
	}
	previous := &Key{Key: name, Value: c.Counted.Before}
	if c.Previous != nil {
		previous.Data = c.Previous.Data
	}
	return previous
}
