//go:build slow && linux

package owners

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/checks/program"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// TestRulesStayWithinTheMemory lets the owner of a space write the largest rules that the member accepts.
func TestRulesStayWithinTheMemory(t *testing.T) {
	grove := program.Grove(t)
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			r := newRound(t, grove, smallShape)
			r.step("fill", r.fill)
			empty := r.restingHeap()
			random := rand.New(rand.NewPCG(uint64(seed), 2))
			for i, kind := range random.Perm(len(ruleKinds)) {
				r.step("rule with "+ruleKinds[kind].name, func() error { return r.addRule(i, ruleKinds[kind], random) })
			}
			r.compareEstimate(empty)
			r.step("replay", r.replay)
			r.compareEstimate(empty)
		})
	}
}

// ruleKind makes the keys of a rule that uses a regular expression so many times.
type ruleKind struct {
	name string
	keys func(pattern string, count int) object
}

var ruleKinds = []ruleKind{
	{"pattern", func(pattern string, count int) object { return schemaOf(count, object{"pattern": pattern}) }},
	{"lookahead", func(pattern string, count int) object { return schemaOf(count, object{"pattern": "(?!_)" + pattern}) }},
	{"patternProperties", func(pattern string, count int) object {
		return schemaOf(count, object{"patternProperties": object{pattern: true}})
	}},
	{"x-kubernetes-validations", func(pattern string, count int) object {
		entries := each(count, func(i int) object { return object{"rule": fmt.Sprintf("self.p%d.matches(r'%s')", i, pattern)} })
		return object{"strict": true, "schema": object{"x-kubernetes-validations": entries}}
	}},
	{"checks", func(pattern string, count int) object {
		return object{"checks": each(min(count, 64), func(int) object { return object{"cel": "newText.matches(r'" + pattern + "')"} })}
	}},
	{"typed", func(pattern string, count int) object {
		return object{"builtin": "typed", "settings": strings.Repeat("/** match "+pattern+"\n", count)}
	}},
	{"naming", func(pattern string, count int) object {
		return object{"builtin": "naming", "settings": strings.Repeat(pattern, count)}
	}},
}

func schemaOf(count int, part object) object {
	return object{"schema": object{"allOf": each(count, func(int) object { return part })}}
}

// drawPattern returns an anchored pattern with large character classes, which it either repeats or writes out.
func drawPattern(random *rand.Rand) string {
	class := []string{`[\p{L}\p{N}]`, `\PL`, `(?i:[A-ῼ])`}[random.IntN(3)]
	if random.IntN(3) == 0 {
		return "^" + strings.Repeat(class, 1+random.IntN(30)) + "$"
	}
	return fmt.Sprintf("^%s{1,%d}$", class, 200+random.IntN(200))
}

// addRule draws a rule, and shrinks it until the member accepts it.
func (r *round) addRule(i int, kind ruleKind, random *rand.Rand) (err error) {
	pattern := drawPattern(random)
	for count := 20 + random.IntN(200); count > 0; count /= 2 {
		keys := kind.keys(pattern, count)
		keys["paths"] = []string{r.path("ruled/*")}
		path := fmt.Sprintf("%s/%s:r%d", admit.RulesRoot, r.name, i)
		if _, err = r.session.Create(r.t.Context(), path, []byte(keys.String()), sdk.ModePersistent, r.acls[0][:1]); err == nil {
			break
		}
	}
	return err
}

// restingHeap returns the live heap of the idle member. It reads a node until the member has collected garbage.
func (r *round) restingHeap() (least int64) {
	_, err := r.session.Multi(r.t.Context(), sdk.Op{Kind: sdk.OpPut, Path: r.path("garbage"), Data: make([]byte, 200_000)})
	must(r.t, err)
	r.peakHeap()
	for collections := 0; collections < 3; { // the first two empty the pools
		r.team.page(r.api("node?path=" + r.path("garbage")))
		if least = r.peakHeap(); least > 0 {
			collections++
		}
	}
	return least
}

// compareEstimate checks that the rules keep no more than the member has counted.
func (r *round) compareEstimate(empty int64) {
	const noise = 4 << 20 // the trace rounds to MiB, and the libraries fill caches
	var estimate int64
	eventually(r.t, func() (string, bool) {
		var answer struct{ Validators []admit.RuleStatus }
		page, _ := r.admin.send(r.t.Context(), "GET", r.api("validators"), "")
		ready := json.Unmarshal([]byte(page), &answer) == nil && len(answer.Validators) > 0
		estimate = 0
		for _, rule := range answer.Validators {
			estimate += int64(rule.Memory)
			ready = ready && rule.Ready
		}
		return "the rules are not ready: " + page, ready
	})
	used := r.restingHeap() - empty
	r.t.Logf("the rules keep %d MiB, and the estimate is %d MiB", used>>20, estimate>>20)
	if used > estimate+noise {
		r.t.Error("the estimate is too low")
	}
}
