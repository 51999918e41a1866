package weakness

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// entry is a line of the settings, or one of their schemas.
type entry struct {
	name    string // such as "line 3"
	pattern string
	rest    []string // the other words
	targets []string // the patterns of the writes that it can refuse
}

func lines(settings []byte) (list []entry) {
	for i, text := range strings.Split(string(settings), "\n") {
		if words := strings.Fields(text); len(words) > 0 && words[0][0] != '#' {
			list = append(list, entry{name: fmt.Sprint("line ", i+1), pattern: words[0], rest: words[1:], targets: words[:1]})
		}
	}
	return list
}

// builtin adds the weaknesses of a finished validator, and returns the kinds of writes that it can refuse.
func (report *Report) builtin(r Rule) []string {
	list := lines(r.Settings)
	switch r.Builtin {
	case "typed":
		report.UnlessStrict = append(report.UnlessStrict, "typed: a set without data empties a node")
		for _, e := range list {
			if len(e.rest) == 2 {
				report.wholeMatch(e.name, e.rest[1])
			}
		}
		report.entries(list, r.Paths)
	case "json-schema":
		report.entries(report.schemas(r.Settings), r.Paths)
		if bytes.Contains(r.Settings, []byte(`"x-kubernetes-validations"`)) {
			report.add("settings: json-schema ignores x-kubernetes-validations: install that schema with --schema")
		}
	case "size":
		report.limits(list, r)
	case "naming":
		for _, e := range list {
			report.wholeMatch(e.name, strings.Join(append([]string{e.pattern}, e.rest...), " "))
		}
		return []string{"create"}
	case "immutable":
		if len(list) > 0 {
			return []string{"set"}
		}
		return []string{"set", "delete"}
	case "monotonic":
		report.needs(r, "set", "compares no numbers")
		return []string{"create", "set", "delete"}
	case "references":
		report.UnlessStrict = append(report.UnlessStrict, "references: a put with a lease can name a missing node")
		report.folders(list, r.Paths)
		report.needs(r, "create", "lets a new node name anything")
		report.needs(r, "set", "lets a set name anything")
		return []string{"create", "set", "delete"}
	case "owner": // it refuses no set, but must see those before a delete
		report.needs(r, "create", "lets a new node have any ACL")
		return allKinds
	default:
		return allKinds
	}
	return []string{"create", "set"}
}

func (report *Report) needs(r Rule, kind, otherwise string) {
	if len(r.Kinds) > 0 && !slices.Contains(r.Kinds, kind) {
		report.add("kinds: without %s, %s %s", kind, r.Builtin, otherwise)
	}
}

// wholeMatch adds a regular expression that closes the group in which the validator anchors it.
func (report *Report) wholeMatch(name, expression string) {
	_, alone := syntax.Parse(expression, syntax.Perl)
	if _, anchored := syntax.Parse("^(?:"+expression+")$", syntax.Perl); alone != nil && anchored == nil {
		report.add("settings: %s: the parentheses do not pair, so a part of the text is enough to match", name)
	}
}

// schemas adds the weaknesses of the schemas in the settings of json-schema, and returns their patterns.
func (report *Report) schemas(settings []byte) (list []entry) {
	var forms []struct {
		Path   string
		Schema json.RawMessage
	}
	if json.Unmarshal(settings, &forms) != nil {
		report.schema("settings", settings)
	}
	for i, form := range forms {
		e := entry{name: fmt.Sprint("schema ", i+1), pattern: form.Path, rest: []string{string(form.Schema)}, targets: []string{form.Path}}
		if exception := i < len(forms)-1 && slices.Contains([]string{"true", "{}"}, e.rest[0]); !exception {
			report.schema("settings: "+e.name, form.Schema)
		}
		list = append(list, e)
	}
	return list
}

func (report *Report) limits(list []entry, r Rule) {
	counts := false
	for i, e := range list {
		if list[i].targets = nil; len(e.rest) > 0 && e.rest[0] != "-" {
			list[i].targets = []string{e.pattern}
		}
		if len(e.rest) > 1 && e.rest[1] != "-" {
			list[i].targets = append(list[i].targets, childrenOf(e.pattern))
			counts = true
		}
	}
	if counts {
		report.needs(r, "create", "counts no children")
		report.UnlessStrict = append(report.UnlessStrict, "size: a multi with a lease can exceed the limit of children")
	}
	report.entries(list, r.Paths)
}

// maxEffort limits the work of comparing the patterns of one rule, as the sum of the products of their lengths.
const maxEffort = 20_000_000

// entries adds the entries that never count, and the paths of the rule that no entry checks.
func (report *Report) entries(list []entry, paths []string) {
	effort, checked := 0, map[string]bool{}
	for i, e := range list {
		if why := deadPattern(e.pattern); why != "" {
			report.add("settings: %s: the pattern %q %s", e.name, e.pattern, why)
		}
		for _, earlier := range list[:i] {
			if effort += len(earlier.pattern) * len(e.pattern) << min(strings.Count(e.pattern, "/**"), 8); effort > maxEffort {
				return
			}
			if covers(earlier.pattern, e.pattern) && !slices.Equal(earlier.rest, e.rest) {
				report.add("settings: %s never counts, because %s matches all of its paths: put it first", e.name, earlier.name)
				break
			}
		}
		for _, target := range e.targets {
			reached := false
			for _, path := range paths {
				if effort += len(path) * len(target); overlap(path, target) {
					reached, checked[path] = true, true
				}
			}
			if !reached {
				report.add("settings: %s needs the writes to %s, and no path of the rule matches them", e.name, target)
			}
		}
	}
	for _, path := range paths {
		if len(list) > 0 && !checked[path] {
			report.add("paths: the settings check nothing that %q matches", path)
		}
	}
}

// folders adds the folders of references whose children the rule does not see.
func (report *Report) folders(list []entry, paths []string) {
	var folders []string
	for _, e := range list {
		folders = append(append(folders, e.pattern), e.rest...)
	}
	if folders == nil {
		folders = []string{"/routes", "/services"}
	}
	for _, folder := range folders[:min(len(folders), 2)] {
		switch children := childrenOf(folder); {
		case sdk.ValidatePath(folder) != nil || strings.Contains(folder, "*"):
			report.add("settings: %q must be the path of one node, without * or a slash at its end", folder)
		case !slices.ContainsFunc(paths, func(path string) bool { return covers(path, children) }):
			report.add("paths: references needs all writes to %s, and no path of the rule matches them", children)
		}
	}
}
