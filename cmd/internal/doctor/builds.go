package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// MixedBuilds returns a sentence for each frontend of which the members run different builds. It omits members that report
// no build.
func MixedBuilds(probes []Probe) (lines []string) {
	members := make(map[string]map[string][]string) // by frontend and build
	for i := range probes {
		for _, f := range probes[i].Frontends {
			if f.Build == "" {
				continue
			}
			if members[f.Name] == nil {
				members[f.Name] = make(map[string][]string)
			}
			members[f.Name][f.Build] = append(members[f.Name][f.Build], probes[i].ID)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		var builds []string
		for build, ids := range members[name] {
			builds = append(builds, fmt.Sprintf("%.12s on %s", build, strings.Join(ids, ", ")))
		}
		if len(builds) > 1 {
			slices.Sort(builds)
			lines = append(lines, fmt.Sprintf("the members run different builds of the frontend %s: %s", name, strings.Join(builds, "; ")))
		}
	}
	return lines
}

// noteMixedBuilds does not warn, because different builds are normal during a rollout.
func noteMixedBuilds(found *Findings, probes []Probe) {
	for _, line := range MixedBuilds(probes) {
		found.ok("frontends", "%s", line)
	}
}
