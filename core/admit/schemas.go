package admit

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/core/admit/native"
	"github.com/grove-coordination/grove/core/admit/native/document"
	"github.com/grove-coordination/grove/sdk"
)

// ParsesData reports whether the rule's verdict depends on the format of the written data.
func (r *Rule) ParsesData() bool { return r.Schema != nil || r.usage().Parsed }

// FormatOfNodes returns json or yaml for a rule that parses data and names no format, if all values of a sample have that
// format. Otherwise it returns "". A rule that reads other nodes gets no format, because the sample lacks those nodes.
func (r *Rule) FormatOfNodes(sample func() [][]byte) string {
	readsOthers := r.Params != "" || slices.ContainsFunc(r.expressions(), func(text string) bool { return strings.Contains(text, ".data(") })
	if r.Format != "" || readsOthers || !r.ParsesData() {
		return ""
	}
	values := sample()
	if format, count := document.Guess(values); count == len(values) && (format == "json" || format == "yaml") {
		return format
	}
	return ""
}

// maxSmallRule is the memory up to which a rule is kept as a candidate, which no limit counts.
const maxSmallRule = 256 << 10

// tryNative compiles a rule without a module. Large rules take turns, and are compiled again when they come into force.
func (d *Door) tryNative(ctx context.Context, rule *Rule) error {
	if err := native.CheckNew(rule.native()); err != nil {
		return err
	}
	if native.Memory(rule.native()) <= maxSmallRule {
		return d.candidate(rule).await(ctx, checkWait)
	}
	slot := d.slotsOf(rule).forSchemas
	select {
	case slot <- struct{}{}:
		defer func() { <-slot }()
	case <-ctx.Done():
		return ctx.Err()
	}
	_, _, err := d.build(ctx, rule)
	return err
}

// ruleMemory returns a function that estimates the rule's memory at its first call.
func (r *Rule) ruleMemory() func() int64 {
	return sync.OnceValue(func() int64 { return native.Memory(r.native()) })
}

// ruleShare is the part of the smallest memory limit for all rules without a module. A space can take half of that.
const ruleShare = 8

// checkSchemas calls checkRuleMemory for a client that may write the rules. checkOp refuses any other client.
func (d *Door) checkSchemas(set *ruleset, who []sdk.Identity, ops []sdk.Op) (at int, err error) {
	if slices.ContainsFunc(ops, func(op sdk.Op) bool { return makesRule(&op) && d.cfg.Nodes.Allowed(who, &op) != sdk.OK }) {
		return 0, nil
	}
	total := int64(math.MaxInt64)
	if d.cfg.Memory != nil && d.cfg.Memory.SmallestLimit() > 0 {
		total = d.cfg.Memory.SmallestLimit() / ruleShare
	}
	return checkRuleMemory(set, ops, total)
}

// checkRuleMemory refuses the operations if they make the compiled rules of a space, or all, grow beyond their limit.
func checkRuleMemory(set *ruleset, ops []sdk.Op, total int64) (at int, err error) {
	written := map[string]int64{} // the memory of the rules by their paths
	for i := range ops {
		if op := &ops[i]; parent(op.Path) == RulesRoot && (storesData(op) || op.Kind == sdk.OpDelete) {
			var r Rule
			_ = json.Unmarshal(op.Data, &r) // a delete leaves no rule
			at, written[op.Path] = i, native.Memory(r.native())
		}
	}
	var all, allGrowth int64
	after, growth := map[string]int64{}, map[string]int64{}
	for path, memory := range written {
		after[set.owner(path)] += memory
		growth[set.owner(path)] += memory
		all, allGrowth = all+memory, allGrowth+memory
	}
	for space, scope := range set.scopes {
		for _, r := range scope.rules {
			if _, replaced := written[sdk.JoinPath(RulesRoot, r.Name)]; replaced {
				growth[space] -= r.ruleMemory()
				allGrowth -= r.ruleMemory()
			} else {
				after[space] += r.ruleMemory()
				all += r.ruleMemory()
			}
		}
	}
	for _, space := range slices.Sorted(maps.Keys(growth)) {
		if limit := min(maxSpaceMemory, total/2); space != "" && after[space] > limit && growth[space] > 0 {
			return at, fmt.Errorf("the rules of the space %s would take %d MiB of memory, and at most %d MiB are allowed: remove a rule",
				space, after[space]>>20, limit>>20)
		}
	}
	if all > total && allGrowth > 0 {
		return at, fmt.Errorf("all rules would take more than %d MiB of memory: remove a rule, or give the members more memory",
			total>>20)
	}
	return 0, nil
}
