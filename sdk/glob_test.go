package sdk_test

import (
	"math/rand/v2"
	"path"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// A sequential create is compared with up to 2,048 patterns.
func TestMatchNumberedDoesNotAllocateForEachCharacter(t *testing.T) {
	g, _ := sdk.ParseGlob("/**/item-*x")
	if n := testing.AllocsPerRun(10, func() { g.MatchNumbered("/queue/item-") }); n > 1 {
		t.Errorf("%v allocations", n)
	}
}

// Random patterns match what path.Match matches. They have few digits, and only the digit 1, so one number stands for all.
func TestGlobAgreesWithPathMatch(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	word := func(pieces ...string) string {
		text := "/"
		for range 1 + r.IntN(4) {
			text += pieces[r.IntN(len(pieces))]
		}
		return text
	}
	for range 20_000 {
		pattern, name := word("a", "b", "1", "*"), word("a", "b", "1")
		g, err := sdk.ParseGlob(pattern)
		if err != nil {
			continue
		}
		plain, _ := path.Match(pattern, name)
		numbered, _ := path.Match(pattern, name+"1111111111")
		if g.Match(name) != plain || g.MatchNumbered(name) != numbered {
			t.Fatalf("%s and %s: want %t, and %t with a number", pattern, name, plain, numbered)
		}
	}
}
