package rehearse

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// reach holds the patterns of a rule by their components, so that a scan reads only the nodes that the rule can match. It
// then needs no rights on the others.
type reach [][]component

// component is one part of a pattern.
type component struct {
	text string
	glob sdk.Glob // matches "/" and a name
}

func newReach(patterns []string) (r reach) {
	for _, pattern := range patterns {
		var parts []component
		for _, text := range components(pattern) {
			glob, _ := sdk.ParseGlob("/" + text) // a part of a valid pattern is one
			parts = append(parts, component{text, glob})
		}
		r = append(r, parts)
	}
	return r
}

func components(path string) []string {
	return strings.FieldsFunc(path, func(c rune) bool { return c == '/' })
}

// at reports whether the rule may match a node. It also returns the names of the children that may lead to a match, or
// all if a scan must list them.
func (r reach) at(path string) (matches bool, children []string, all bool) {
	if sdk.Below(path, sdk.GroveRoot) || sdk.Below(path, sdk.ZooKeeperRoot) { // no rule judges them
		return false, nil, false
	}
	names := components(path)
	for _, parts := range r {
		n := 0
		for n < len(parts) && n < len(names) && parts[n].text != "**" && parts[n].glob.Match("/"+names[n]) {
			n++
		}
		switch {
		case n < len(parts) && parts[n].text == "**":
			return true, nil, true
		case n < len(names):
		case n == len(parts):
			matches = true
		case strings.Contains(parts[n].text, "*"):
			all = true
		case !slices.Contains(children, parts[n].text):
			children = append(children, parts[n].text)
		}
	}
	return matches, children, all
}
