package rehearse

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/admit"
)

func TestScanReportsAValueThatEveryBranchForbids(t *testing.T) {
	const (
		first, later = "old != null || new.n == 1", "old == null || new.n <= 5"
		schema       = `{"type": "object", "properties": {"n": {"type": "integer"}}, "x-kubernetes-validations":
			[{"rule": "oldSelf.hasValue() ? self.n <= 5 : self.n == 1", "optionalOldSelf": true}]}`
	)
	for i, rule := range []admit.Rule{
		{CEL: "old == null ? new.n == 1 : new.n <= 5"},
		{CEL: "old == null ? new.n == 1 : new.n > old.n && new.n <= 5"},
		{CEL: "old == null ? new.n == 1 : old.n > 2 ? new.n <= 5 : new.n <= 2"},
		{CEL: "new.n <= (old == null ? 1 : 5)"},
		{CEL: "!(old == null ? new.n > 1 : new.n > 5)"},
		{CEL: "'sasl:ann' in caller ? new.n <= 5 : new.n == 1"},
		{CEL: "'sasl:ann' in caller && new.n <= 5"},
		{CEL: "caller.exists(c, c.startsWith('sasl:')) ? new.n <= 5 : new.n == 1"},
		{CEL: "[new.n].all(n, old == null ? n == 1 : n <= 5)"},
		{CEL: "['a', 'b'].all(c, c in caller ? c == 'a' && new.n <= 5 : c == 'b')"},
		{CEL: "before.has(path) && before.data(path).n > 1 ? new.n <= 5 : new.n == 1"},
		{CEL: "(" + first + ") && (" + later + ")"},
		{Checks: []admit.Check{{CEL: first}, {CEL: later}}},
		{Checks: []admit.Check{{CEL: "old == null ? new.n == 1 : new.n <= 5", Warn: true}}},
		{CEL: "old == null ? new.n == 1 : new.n <= 5", Kinds: []string{"set"}},
		{CEL: "old == null ? new.n == 1 : new.n <= 5", Ratchet: true},
		{Schema: []byte(schema), Strict: true},
	} {
		for _, rule.Edition = range []int{0, 2} {
			for value, findings := range map[string]int{"n: 3": 0, "n: 9": 1, "m: 3": 1, "{broken": 1} {
				count := scanChangedNode(t, rule, value)
				if count.Refused+count.Warned != findings || count.Undecided != 1-findings {
					t.Errorf("rule %d (%s), edition %d, value %q: %+v", i, rule.CEL, rule.Edition, value, count)
				}
			}
		}
	}
}

func TestScanLimitsTheBranchesThatItTries(t *testing.T) {
	rule := admit.Rule{CEL: "new.filter(c, c in caller).size() > 100"}
	for items, refused := range map[int]int{8: 1, 9: 0} {
		count := scanChangedNode(t, rule, strings.Repeat("- a\n", items))
		if count.Refused != refused || count.Undecided != 1-refused {
			t.Errorf("%d unknown conditions: %+v", items, count)
		}
	}
}

func scanChangedNode(t *testing.T, rule admit.Rule, value string) Count {
	t.Helper()
	rule.Paths = []string{"/a"}
	r, err := Open(t.Context(), nil, Config{Rule: rule})
	if err != nil {
		t.Fatal(rule.CEL, err)
	}
	defer r.Close()
	count, err := r.Scan(t.Context(), written{nodes: nodes{"/a": value}, version: 1}, "/a", gather(new([]string)))
	if err != nil {
		t.Fatal(err)
	}
	return count
}
