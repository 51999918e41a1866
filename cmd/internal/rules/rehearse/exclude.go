package rehearse

import (
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// exclusions holds the patterns that a rule excludes. A scan does not read those nodes, and so needs no rights on them.
type exclusions []sdk.Glob

func newExclusions(patterns []string) (e exclusions) {
	for _, pattern := range patterns {
		glob, _ := sdk.ParseGlob(pattern) // Open has checked the rule
		e = append(e, glob)
	}
	return e
}

// narrow returns the result of [reach.at] without the excluded nodes.
func (e exclusions) narrow(r reach, path string) (matches bool, children []string, all bool) {
	matches, children, all = r.at(path)
	for _, glob := range e {
		if !glob.Match(path) {
			continue
		}
		if strings.HasSuffix(glob.String(), "/**") {
			return false, nil, false
		}
		matches = false
	}
	return matches, children, all
}
