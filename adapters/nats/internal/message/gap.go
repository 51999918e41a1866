package message

import (
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// wildcardToken replaces a wildcard in the subject of a gap for a filter. No escape sequence looks like it.
const wildcardToken = "%gap"

// GapSubject returns the subject on which a subscriber with the filter receives a gap. It returns false if the filter
// matches <prefix>.gap anyway, or selects another kind: its subscriber would take the gap for a message of that kind.
func GapSubject(prefix, filter string) (subject string, ok bool) {
	tokens, head := strings.Split(filter, "."), strings.Split(prefix+"."+kindGap, ".")
	if len(tokens) <= len(head) {
		return "", false
	}
	for i, token := range tokens {
		switch {
		case i < len(head) && token != "*" && token != head[i]:
			return "", false
		case i < len(head):
			tokens[i] = head[i]
		case token == "*" || token == ">":
			tokens[i] = wildcardToken
		case token == "" || strings.ContainsFunc(token, func(r rune) bool { return r > '~' || r != '%' && !plainInToken(byte(r)) }):
			return "", false // no change has such a subject, and NATS might reject it
		}
	}
	subject = strings.Join(tokens, ".")
	return subject, len(subject) <= MaxSubject
}

// GapRoot returns the root of a subtree that has all nodes of the filter behind a subject from [GapSubject].
func GapRoot(prefix, subject string) string {
	literal, _, _ := strings.Cut(subject, "."+wildcardToken)
	if path, spelled := PathIn(prefix, literal); spelled && path != "" {
		return path
	}
	return "/"
}

// SnapshotEndSubject returns the subject of the marker that ends a snapshot.
func SnapshotEndSubject(prefix string) string { return prefix + "." + kindSnapshot }

// FilteredGap returns a copy of the gap marker with a subject from [GapSubject]. It has no id, because JetStream must not
// drop it as a duplicate of the marker.
func (f Format) FilteredGap(subject string, from, to int64, withSnapshot bool) *Message {
	msg := f.Gap(from, to, withSnapshot)
	msg.Subject = subject
	msg.id = nil
	return msg
}

// GoneNode returns the deletion of a node that existed before a gap, and that the snapshot at zxid does not name.
func (f Format) GoneNode(zxid int64, path string) *Message {
	kind := sdk.Deleted.String()
	msg := f.newMessage(Subject(f.Prefix, kind, path), After(zxid), kind)
	msg.id = nil
	msg.setSnapshot(snapshotGone)
	msg.set(headerVersion, "-1")
	msg.setPath(path)
	f.setBody(msg, nil, event{Zxid: zxid, Size: 1, Kind: kind, Path: path, Version: sdk.AnyVersion})
	return msg
}

// SubtreeFilters returns filters that together match all messages about the subtree at path, and the markers for missing
// changes. They also match the other nodes whose subjects are too long to spell out the path.
func SubtreeFilters(prefix, path string) []string {
	if path == "/" {
		return []string{prefix + ".>"}
	}
	filters := []string{prefix + "." + kindGap, prefix + "." + kindSkipped, LongFilter(prefix)}
	if root := Subject(prefix, "*", path); !IsLong(prefix, root) {
		filters = append(filters, root, root+".>")
	}
	return filters
}

// headerGapConsumers names the only consumers that a gap concerns, separated by blanks.
const headerGapConsumers = "Grove-Gap-Consumers"

// GapFor returns a gap up to a zxid for consumers that have fallen behind the stream. Plain subscribers need not hear it.
func (f Format) GapFor(consumers []string, subject string, zxid int64) *Message {
	msg := f.FilteredGap(subject, 0, zxid, false)
	msg.set(headerGapConsumers, strings.Join(consumers, " ")) // NATS allows no white space in a name
	if _, fits := f.Fits(msg); !fits {
		msg = f.FilteredGap(subject, 0, zxid, false)
	}
	msg.Quiet = true
	return msg
}

// GapConsumers returns the only consumers that a gap with these headers concerns, or none if it concerns all.
func GapConsumers(header map[string][]string) []string {
	return strings.Fields(strings.Join(header[headerGapConsumers], " "))
}

// Padding returns a progress marker that only uses up a sequence number, and may follow an equal one.
func (f Format) Padding(zxid int64) *Message {
	msg := f.Progress(zxid)
	msg.id, msg.Quiet = nil, true
	return msg
}
