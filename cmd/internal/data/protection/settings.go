package protection

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// The quota of a path is the node quotaRoot + path + "/" + limitsName.
const (
	quotaRoot  = sdk.ZooKeeperRoot + "/quota"
	limitsName = "zookeeper_limits"
)

// settings holds what protects some nodes in a cluster or in a backup.
type settings struct {
	paths   []string        // of those nodes
	related map[string]bool // the paths and their ancestors

	spaces    []access.Space
	quotas    map[string]string   // the limits by their paths
	rules     map[string]patterns // of the rules that refuse writes, by their names
	encrypted bool

	caller  access.Caller // the client that has read the settings of a cluster
	isGrove bool
}

func newSettings(paths []string) *settings {
	s := &settings{paths: paths, related: map[string]bool{}, quotas: map[string]string{}, rules: map[string]patterns{}}
	for _, path := range paths {
		for ; path != "" && !s.related[path]; path, _ = sdk.SplitPath(path) {
			s.related[path] = true
		}
	}
	return s
}

// addSpaces keeps the spaces that have some of the nodes.
func (s *settings) addSpaces(all []access.Space) {
	s.spaces = slices.DeleteFunc(all, func(space access.Space) bool { return !s.related[space.Path] })
}

// addNode notes a node if it is a rule or a quota.
func (s *settings) addNode(path string, data []byte) {
	parent, name := sdk.SplitPath(path)
	subject, isQuota := strings.CutPrefix(parent, quotaRoot)
	switch {
	case parent == admit.RulesRoot:
		s.rules[name] = enforcedPaths(data)
	case isQuota && name == limitsName && s.related[subject]:
		s.quotas[subject] = limitsOf(data)
	}
}

// limitsOf returns the limits that the node of a quota sets, in a form that does not depend on who has written it.
func limitsOf(data []byte) string {
	limits := strings.FieldsFunc(string(data), func(r rune) bool { return r == ',' || r == ';' })
	for i := range limits {
		limits[i] = strings.TrimSuffix(limits[i], "=")
	}
	limits = slices.DeleteFunc(limits, func(limit string) bool {
		key, value, _ := strings.Cut(limit, "=")
		_, err := strconv.ParseUint(value, 10, 64)
		return err != nil || !slices.Contains([]string{"count", "bytes", "countHardLimit", "byteHardLimit", "totalHardLimit"}, key)
	})
	slices.Sort(limits)
	return strings.Join(limits, " ")
}

// patterns holds the keys paths and exclude of a rule.
type patterns struct{ paths, exclude []sdk.Glob }

// enforcedPaths returns the patterns of a rule, unless it refuses no writes.
func enforcedPaths(data []byte) patterns {
	rule := admit.Rule{Mode: admit.Enforce}
	_ = json.Unmarshal(data, &rule) // a broken rule refuses the writes to the paths that can be read
	if rule.Mode != admit.Enforce {
		return patterns{}
	}
	return patterns{validGlobs(rule.Paths), validGlobs(rule.Exclude)}
}

func validGlobs(texts []string) (globs []sdk.Glob) {
	for _, text := range texts {
		glob, err := sdk.ParseGlob(text)
		if err == nil {
			globs = append(globs, glob)
		}
	}
	return globs
}

func (s *settings) enforces(rule, path string) bool {
	matches := func(glob sdk.Glob) bool { return glob.Match(path) }
	return slices.ContainsFunc(s.rules[rule].paths, matches) && !slices.ContainsFunc(s.rules[rule].exclude, matches)
}

// spaceLimits returns the flags that set the quota of a space, or "" if it has none.
func spaceLimits(space access.Space) (flags string) {
	if space.MaxNodes > 0 {
		flags = fmt.Sprint("--max-nodes ", space.MaxNodes)
	}
	if space.MaxBytes > 0 {
		flags += fmt.Sprint(" --max-bytes ", space.MaxBytes)
	}
	return strings.TrimSpace(flags)
}

// guards lists what protects the nodes.
func (s *settings) guards() (guards []Guard) {
	for _, space := range s.spaces {
		guards = append(guards, Guard{Kind: kindSpace, Name: space.Name, Path: space.Path})
		if spaceLimits(space) != "" {
			guards = append(guards, Guard{Kind: kindSpaceQuota, Path: space.Path, Limits: spaceLimits(space)})
		}
	}
	for _, path := range slices.Sorted(maps.Keys(s.quotas)) {
		if s.quotas[path] != "" {
			guards = append(guards, Guard{Kind: kindQuota, Path: path, Limits: s.quotas[path]})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.rules)) {
		first := slices.IndexFunc(s.paths, func(path string) bool { return s.enforces(name, path) })
		if first >= 0 && !s.related[admit.RulesRoot+"/"+name] { // otherwise the copy has the rule itself
			guards = append(guards, Guard{Kind: kindRule, Name: name, Path: s.paths[first]})
		}
	}
	if s.encrypted {
		guards = append(guards, Guard{Kind: kindEncryption, Path: "/"})
	}
	return guards
}

// has reports whether a guard is in force.
func (s *settings) has(g Guard) bool {
	switch g.Kind {
	case kindSpace, kindSpaceQuota:
		return slices.ContainsFunc(s.spaces, func(space access.Space) bool {
			return space.Path == g.Path && (g.Kind == kindSpace || spaceLimits(space) == g.Limits)
		})
	case kindQuota:
		return s.quotas[g.Path] == g.Limits
	case kindRule:
		return s.enforces(g.Name, g.Path)
	}
	return s.encrypted
}
