package native

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// measure returns the fuel and the allocations of a write, and its verdict.
func measure(t *testing.T, r Rule, write sdk.Write) (fuel uint64, allocations float64, err error) {
	t.Helper()
	v, err := Load(r)
	if err != nil {
		t.Fatal(err)
	}
	allocations = testing.AllocsPerRun(1, func() { fuel, err = v.(*validator).Measure(t.Context(), write) })
	return fuel, allocations, err
}

func writeOf(ops ...sdk.WriteOp) sdk.Write { return sdk.Write{Ops: ops} }

func TestAnAliasDoesNotRepeatTheWorkForAnAmbiguousWord(t *testing.T) {
	rule := Rule{Format: "yaml", CEL: "has(new.a)"}
	aliases := func(word string) sdk.Write {
		return writeOf(create("a: &a " + repeatedList(word, 300) + "\nb: " + repeatedList("*a", 100)))
	}
	_, plain, _ := measure(t, rule, aliases("ab"))
	if _, got, err := measure(t, rule, aliases("no")); err != nil || got > 4*plain {
		t.Errorf("%v allocations, and %v without ambiguous words: %v", got, plain, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	v, _ := Load(rule)
	if err := v.Validate(ctx, aliases("no")); !errors.Is(err, context.Canceled) {
		t.Errorf("after the end of the context: %v", err)
	}
}

// siblings is a tree with the data of the children of one node.
type siblings struct {
	sdk.Tree
	data map[string][]byte
}

func (s siblings) Get(path string) sdk.Node {
	return sdk.Node{Present: true, Data: s.data[strings.TrimPrefix(path, "/split/")]}
}

func (s siblings) Children(string) []string { return slices.Sorted(maps.Keys(s.data)) }

func TestAnImportIsJudgedOnceForEachReading(t *testing.T) {
	rule := Rule{Format: "yaml", CEL: "after.children(parent).map(p, after.data(p).weight).sum() == 800"}
	files := func(enabled, lastWeight string) sdk.Write {
		tree := siblings{data: map[string][]byte{}}
		write := sdk.Write{Tree: tree, After: tree}
		for i := range 100 {
			name, weight := fmt.Sprint(100+i), "8"
			if i == 99 {
				weight = lastWeight
			}
			tree.data[name] = fmt.Appendf(nil, "enabled: %s\nweight: %s\nnote: a%s", enabled, weight, strings.Repeat(name, 700))
			write.Ops = append(write.Ops, sdk.WriteOp{Kind: sdk.OpCreate, Path: "/split/" + name, Data: tree.data[name]})
		}
		return write
	}
	plain, _, _ := measure(t, rule, files("true", "8"))
	if fuel, _, err := measure(t, rule, files("yes", "8")); err != nil || fuel > 3*plain {
		t.Errorf("%d fuel, and %d without ambiguous words: %v", fuel, plain, err)
	}
	if _, _, err := measure(t, rule, files("yes", "010")); err == nil || !strings.Contains(err.Error(), "/split/199, line 2: 010 is 10") {
		t.Errorf("a weight that depends on the reader: %v", err)
	}
}

func TestPropertiesAreSplitOnceAndEachReadingIsPaid(t *testing.T) {
	rule := Rule{Format: "properties", CEL: "new.a == old.a"}
	var keys, profiles string
	for i := range 1000 {
		keys += fmt.Sprintf("key%d=value\n", i)
	}
	for i := range 31 {
		profiles += fmt.Sprintf("#---\nspring.profiles=p%d\n", i)
	}
	large, small := "a=1\n"+keys, "a=1\n"
	_, plain, _ := measure(t, rule, writeOf(set(small, large)))
	for _, op := range []sdk.WriteOp{set(small, large+profiles), set(large, small+profiles)} {
		if fuel, got, err := measure(t, rule, writeOf(op)); err != nil || got > 6*plain || fuel < 32*uint64(len(large)) {
			t.Errorf("%d fuel and %v allocations, and %v without profiles: %v", fuel, got, plain, err)
		}
	}
}

// level7 is the listener of a write in a cluster below feature level 8.
type level7 struct{ sdk.WriteListener }

func (level7) ReadsAsLevel7() bool { return true }

func TestTheMarkOfACRDWaitsForAllMembers(t *testing.T) {
	rule := crd(t, "{x-grove-crd: true, type: object, required: [a], properties: {a: {default: 1}}}")
	write := writeOf(create("{}"))
	if _, _, err := measure(t, rule, write); err != nil {
		t.Errorf("at level 8: %v", err)
	}
	write.Listener = level7{}
	if _, _, err := measure(t, rule, write); err == nil {
		t.Error("at level 7, the default must not count")
	}
}

func BenchmarkOrdinaryYAML(b *testing.B) {
	for _, word := range []string{"true", "yes"} {
		b.Run(word, func(b *testing.B) {
			v, _ := Load(Rule{Format: "yaml", CEL: "new.replicas < 5"})
			write := sdk.Write{Ops: []sdk.WriteOp{create("replicas: 3\nenabled: " + word + "\nhosts:\n" + strings.Repeat("- {name: web, port: 80}\n", 80))}}
			for b.Loop() {
				if err := v.Validate(b.Context(), write); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
