package nats

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	adapter "github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/sdk"
)

const defaultPrefix = "grove"

// selection is the changes that 'grove nats tail' prints.
type selection struct {
	name    string   // for messages
	subject string   // one filter that matches them all, and for a path also others
	exact   []string // for a path: the filters that match only them
}

// matches reports whether a message that has passed s.subject is selected.
func (s selection) matches(subject string) bool {
	return s.exact == nil || slices.ContainsFunc(s.exact, func(filter string) bool { return server.SubjectMatchesFilter(subject, filter) })
}

// filters returns the narrowest filters, for a reader that may have several.
func (s selection) filters() []string {
	if s.exact == nil {
		return []string{s.subject}
	}
	return slices.Clone(s.exact)
}

// parseSelection reads a path or a subject. The warning is for a subject that can match no change.
func parseSelection(text, prefix string) (s selection, warning string, err error) {
	if !server.IsValidLiteralSubject(prefix) {
		return s, "", fmt.Errorf("--prefix: %q is no NATS subject without wildcards", prefix)
	}
	if strings.HasPrefix(text, "/") {
		s, err = selectPath(text, prefix)
		return s, "", err
	}
	fits := fittingPrefix(text, prefix)
	form := fmt.Sprintf("give a path such as /app, or a subject such as '%s.*.app.>' (%[1]s.KIND.PATH)", prefix)
	if fits == "" && sdk.ValidatePath("/"+text) == nil && strings.Contains(text, "/") && !strings.Contains(text, "./") {
		form = fmt.Sprintf("a path begins with a slash, as in /%s", text)
	}
	switch root, _ := adapter.FilterRoot(fits, text); {
	case !server.IsValidSubject(text):
		return s, "", fmt.Errorf("%q is no NATS subject; %s", text, form)
	case fits == "":
		warning = fmt.Sprintf("the subject %q can match nothing that Grove publishes; %s", text, form)
	case fits != prefix:
		warning = fmt.Sprintf("the subject %q can match nothing, unless the server's nats.subject is %s; %s", text, fits, form)
	case sdk.Below(root, sdk.GroveRoot):
		warning = unpublished(text).Error()
	}
	return selection{name: text, subject: text}, warning, nil
}

// fittingPrefix returns a prefix with which a filter can match a message, or "". It prefers the given one.
func fittingPrefix(filter, given string) string {
	prefixes := []string{given}
	for i, c := range filter {
		if c == '.' && server.IsValidLiteralSubject(filter[:i]) {
			prefixes = append(prefixes, filter[:i])
		}
	}
	for _, prefix := range prefixes {
		if _, ok := adapter.FilterRoot(prefix, filter); ok {
			return prefix
		}
	}
	return ""
}

// selectPath selects a node and all below it. No single filter matches just these. So the subject, for a reader that may
// have only one, is that of all nodes below the parent.
func selectPath(path, prefix string) (selection, error) {
	if err := sdk.ValidatePath(path); err != nil {
		return selection{}, err
	}
	s := selection{name: path + " and the nodes below it", subject: prefix + ".>"}
	node := adapter.Subject(prefix, "*", path)
	switch root, _ := adapter.FilterRoot(prefix, node); {
	case sdk.Below(path, sdk.GroveRoot):
		return s, unpublished(path)
	case slices.Contains(strings.Split(path, "/"), "*"), strings.HasSuffix(path, "/**"):
		return s, fmt.Errorf("%s: a path selects all nodes below it, and has no wildcards; a subject such as '%s.*.app.*' has", path, prefix)
	case path == "/":
	case root == "": // the subject has a digest in place of so long a path
		s.name, s.subject = path, node
	default:
		s.subject, s.exact = node[:strings.LastIndexByte(node, '.')]+".>", []string{node, node + ".>"}
	}
	return s, nil
}

func unpublished(text string) error {
	return fmt.Errorf("%s can match nothing, because Grove does not publish the nodes below %s", text, sdk.GroveRoot)
}
