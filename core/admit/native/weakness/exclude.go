package weakness

import "slices"

// exclusions reports the excluded patterns that have no effect, and those that cancel a pattern of the rule.
func (report *Report) exclusions(r Rule) {
	for _, excluded := range r.Exclude {
		why := deadPattern(excluded)
		canceled := slices.IndexFunc(r.Paths, func(path string) bool { return covers(excluded, path) })
		switch {
		case why != "":
			report.add("exclude: the pattern %q %s", excluded, why)
		case canceled >= 0:
			report.add("exclude: the pattern %q excludes every node that %q matches", excluded, r.Paths[canceled])
		case !slices.ContainsFunc(r.Paths, func(path string) bool { return overlap(excluded, path) }):
			report.add("exclude: the pattern %q matches none of the rule's paths: write the whole path", excluded)
		}
	}
}
