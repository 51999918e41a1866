package message

import (
	"net/url"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/sdk"
)

// PathIn returns the path in the subject of a message about a node. It reports false if the subject does not spell it out.
func PathIn(prefix, subject string) (path string, ok bool) {
	kind, tokens, _ := strings.Cut(strings.TrimPrefix(subject, prefix+"."), ".")
	if tokens == emptyToken {
		return "/", true
	}
	path, err := url.PathUnescape("/" + strings.ReplaceAll(tokens, ".", "/"))
	return path, err == nil && sdk.ValidatePath(path) == nil && Subject(prefix, kind, path) == subject
}

// ParseFilter returns the one kind of change that a filter selects, or 0, and the root of the subtree that has all its
// nodes. The root is "" for a filter of markers or of long paths. It reports false if no message has such a subject.
func ParseFilter(prefix, filter string) (kind sdk.ChangeKind, root string, ok bool) {
	if !server.SubjectsCollide(filter, prefix+".>") {
		return 0, "", false
	}
	tokens := strings.Split(filter, ".")
	tokens = tokens[min(strings.Count(prefix, ".")+1, len(tokens)-1):]
	word, tokens := tokens[0], tokens[1:]
	for k := sdk.Created; k <= sdk.ACLChanged; k++ {
		if k.String() == word {
			kind = k
		}
	}
	switch {
	case word == ">":
		return 0, "/", true
	case len(tokens) == 0 || word == kindGap:
		return 0, "", slices.Contains([]string{"*", kindGap, kindSkipped, kindProgress, kindSnapshot}, word)
	case kind == 0 && word != "*" && word != kindSnapshot:
		return 0, "", false
	case tokens[0] == longToken:
		return kind, "", true
	}
	if wild := slices.IndexFunc(tokens, func(t string) bool { return t == "*" || t == ">" }); wild == 0 {
		return kind, "/", true
	} else if wild > 0 {
		tokens = tokens[:wild]
	}
	root, ok = PathIn(prefix, prefix+".*."+strings.Join(tokens, "."))
	return kind, root, ok
}

// GapSubjectOf returns a subject on which a consumer with some filters receives a gap. It reports false if there is none.
func GapSubjectOf(prefix string, filters []string) (subject string, ok bool) {
	if PassesGapMarker(prefix, filters) {
		return prefix + "." + kindGap, true
	}
	for _, filter := range filters {
		if subject, ok := GapSubject(prefix, filter); ok {
			return subject, true
		}
	}
	return "", false
}

// PassesGapMarker reports whether one of the filters matches <prefix>.gap.
func PassesGapMarker(prefix string, filters []string) bool {
	return slices.ContainsFunc(filters, func(filter string) bool { return server.SubjectMatchesFilter(prefix+"."+kindGap, filter) })
}

// PassesSnapshotEnd reports whether a consumer with these filters gets the end marker of a snapshot.
func PassesSnapshotEnd(prefix string, filters []string) bool {
	return slices.ContainsFunc(filters, func(filter string) bool { return server.SubjectMatchesFilter(SnapshotEndSubject(prefix), filter) })
}
