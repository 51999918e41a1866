package admit

import (
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/sdk"
)

// UsualKeyRoot is the default root of etcd's keys. The commands assume it where they cannot ask a server.
const UsualKeyRoot = "/etcd"

// KeyNodes is implemented by Nodes that have keys of etcd. Among those, a node with null data is no key.
type KeyNodes interface {
	// HoldsKeys reports whether a path is at or below the root of a counted subtree.
	HoldsKeys(path string) bool
}

// keyRoots returns the roots of the counted subtrees, if the Nodes can list them.
func (d *Door) keyRoots() []string {
	if nodes, ok := d.keys.(interface{ KeyRoots() []string }); ok {
		return nodes.KeyRoots()
	}
	return nil
}

// matchesBelow reports whether a pattern matches some path below a root.
func matchesBelow(pattern, root string) bool {
	parts, names := strings.Split(pattern, "/"), strings.Split(root, "/")
	for i := 1; i < min(len(parts), len(names)); i++ {
		if parts[i] == "**" {
			return true
		}
		glob, err := sdk.ParseGlob("/" + parts[i])
		if err != nil || !glob.Match("/"+names[i]) {
			return false
		}
	}
	return len(parts) > len(names)
}

// tellOfKeys adds to the status of a rule what depends on the roots of etcd's keys.
func (d *Door) tellOfKeys(r *active, who []sdk.Identity, status *RuleStatus) {
	roots := d.keyRoots()
	if !r.isEdition2() {
		status.Outdated = r.outdated(r.traits.usage(), roots)
		status.Updatable = status.Outdated != "" && feature.Level(d.nodes.FeatureLevel()).Has(feature.RuleEditions)
	}
	forgotten := d.forgottenRoot(r.Rule, who, roots, false)
	if forgotten != "" {
		status.Weak, status.WantStrict = forgotten, false
	}
}

// rootWarnings returns a warning for each rule in a write that forgets etcd's root.
func (d *Door) rootWarnings(who []sdk.Identity, write *sdk.Op) (warnings []sdk.Warning) {
	parts := 1
	if write.Kind == sdk.OpMulti {
		parts = len(write.Ops)
	}
	for place := range parts {
		op := part(write, place)
		if !makesRule(op) || len(warnings) == sdk.MaxWarnings {
			continue
		}
		path := strings.Clone(op.Path) // the write is only lent
		rule, err := ParseRule(strings.TrimPrefix(path, RulesRoot+"/"), op.Data)
		if err != nil {
			continue
		}
		reason := d.forgottenRoot(rule, who, d.keyRoots(), true)
		if reason != "" {
			warnings = append(warnings, sdk.Warning{Validator: rule.Name, Reason: reason, Op: place, Path: path})
		}
	}
	return warnings
}

// forgottenRoot describes a pattern that seems to name keys without their root, or returns "". That is so if more of the
// pattern exists among the keys than outside. For a new rule it is enough that the tree has nothing but keys.
func (d *Door) forgottenRoot(r *Rule, who []sdk.Identity, roots []string, isNew bool) string {
	for _, pattern := range r.Paths {
		if slices.ContainsFunc(roots, func(root string) bool { return matchesBelow(pattern, root) || sdk.Below(root, pattern) }) {
			continue
		}
		for _, root := range roots {
			meant, deepest := "", d.existing(who, "", pattern)
			if isNew && deepest == 0 && d.hasOnly(root) {
				meant = root + pattern
			}
			for _, base := range []string{root, parent(sdk.KeyRoot(root).Path("key"))} { // with a leading slash, and without
				depth := d.existing(who, base, pattern)
				if depth > deepest {
					meant, deepest = base+pattern, depth
				}
			}
			if meant != "" && !slices.Contains(r.Paths, meant) {
				return shortLine(fmt.Sprintf("paths: the pattern %q matches no key of etcd, whose root is %s: for keys, write %q", pattern, root, meant))
			}
		}
	}
	return ""
}

// existing returns how many components of a pattern lead to a node below a base that a client may know of.
func (d *Door) existing(who []sdk.Identity, base, pattern string) (depth int) {
	for name := range strings.SplitSeq(pattern[1:], "/") {
		base += "/" + name
		if !d.nodes.Get(base).Present || !d.mayReadAll(who, base) {
			break
		}
		depth++
	}
	return depth
}

// hasOnly reports whether the top of the tree has only the server's own nodes, and the one that leads to a root.
func (d *Door) hasOnly(root string) bool {
	names, _ := d.nodes.Children("/")
	return !slices.ContainsFunc(names, func(name string) bool {
		path := "/" + name
		return path != sdk.GroveRoot && path != sdk.ZooKeeperRoot && !sdk.Below(root, path)
	})
}
