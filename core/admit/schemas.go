package admit

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/native"
	"github.com/grove-coordination/grove/core/internal/native/document"
	"github.com/grove-coordination/grove/sdk"
)

// FormatOfNodes returns json or yaml for a rule that parses data and names no format, if all values of a sample have that
// format. Otherwise it returns "". A rule that reads other nodes gets no format, because the sample lacks those nodes.
func (r *Rule) FormatOfNodes(sample func() [][]byte) string {
	readsOthers := r.Params != "" || slices.ContainsFunc(r.expressions(), func(text string) bool { return strings.Contains(text, ".data(") })
	if r.Format != "" || readsOthers || r.Schema == nil && !r.usage().Parsed {
		return ""
	}
	values := sample()
	if format, count := document.Guess(values); count == len(values) && (format == "json" || format == "yaml") {
		return format
	}
	return ""
}

// laterFormats matches a call of a format that members below feature level 8 cannot compile.
var laterFormats = regexp.MustCompile(`format\s*\.\s*(qualifiedName|dns\w+Prefix|uri|uuid|byte|date|datetime)\s*\(`)

func checkFormatFunctions(rule []byte, level feature.Level) error {
	if level.Has(feature.FormatFunctions) || !laterFormats.Match(rule) {
		return nil
	}
	return fmt.Errorf("%s %d for %s), and the cluster has level %d: once all members are upgraded, run 'grove member upgrade'",
		NeedsLevel, feature.FormatFunctions, laterFormats.Find(rule), level)
}

// checkSchemaMemory refuses the operations if they make the compiled schemas of a space grow beyond their limit.
func checkSchemaMemory(set *ruleset, ops []sdk.Op) (at int, err error) {
	written := map[string]int64{} // the memory of the rules by their paths
	for i := range ops {
		if op := &ops[i]; parent(op.Path) == RulesRoot && set.owner(op.Path) != "" && (storesData(op) || op.Kind == sdk.OpDelete) {
			var r Rule
			_ = json.Unmarshal(op.Data, &r) // a delete leaves no schema
			at, written[op.Path] = i, native.SchemaMemory(r.native())
		}
	}
	after, growth := map[string]int64{}, map[string]int64{}
	for path, memory := range written {
		after[set.owner(path)] += memory
		growth[set.owner(path)] += memory
	}
	for _, space := range slices.Sorted(maps.Keys(after)) {
		for _, r := range set.scopes[space].rules {
			if _, replaced := written[sdk.JoinPath(RulesRoot, r.Name)]; replaced {
				growth[space] -= native.SchemaMemory(r.native())
			} else {
				after[space] += native.SchemaMemory(r.native())
			}
		}
		if after[space] > maxSpaceMemory && growth[space] > 0 {
			return at, fmt.Errorf("the schemas of the space %s would take %d MiB of memory, and at most %d MiB are allowed: remove a rule",
				space, after[space]>>20, maxSpaceMemory>>20)
		}
	}
	return 0, nil
}
