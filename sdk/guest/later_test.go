//go:build slow

package guest_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/abi"
	"github.com/grove-coordination/grove/wasm"
)

// laterCallers compile the validators in testdata/later, as toolchains do the probes.
func laterCallers() (list []toolchain) {
	rename := strings.NewReplacer("testdata/probe/probe.", "testdata/later/later.", "testdata/probe", "testdata/later", "release/probe.", "release/later.")
	for _, chain := range toolchains {
		if os.Getenv("GROVE_GUESTS") == "require" || chain.language == "go" {
			list = append(list, toolchain{"later in " + chain.language, chain.needs, rename.Replace(chain.build)})
		}
	}
	return list
}

// heard lists the calls of Warn and Fill.
type heard []string

func (h *heard) Warn(op int, reason string) { *h = append(*h, fmt.Sprintf("warn %d %s", op, reason)) }
func (h *heard) Fill(op int, data []byte)   { *h = append(*h, fmt.Sprintf("fill %d %s", op, data)) }

// uniform is a tree in which every node has this text as its data, and as the beginning of its children's names.
type uniform string

func (u uniform) Get(string) sdk.Node      { return sdk.Node{Present: true, Data: []byte(u)} }
func (u uniform) Children(string) []string { return []string{string(u) + "1", string(u) + "2"} }

func newEngine(t *testing.T) *wasm.Engine {
	engine, err := wasm.New(wasm.Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = engine.Close() })
	return engine
}

func TestEachKitWarnsFillsAndReadsParamsAndTheTreeAfter(t *testing.T) {
	long := strings.Repeat("p", 600)
	ops := []sdk.WriteOp{
		{Kind: sdk.OpSetData, Path: "/a", Data: []byte("whole!")},
		{Kind: sdk.OpCreate, Path: "/b", Data: []byte("half"), Params: &sdk.Node{Present: true, Data: []byte("two\nlines" + long)}},
	}
	params := "warn 1 " + ("two lines" + long)[:abi.MaxReason]
	for _, chain := range laterCallers() {
		t.Run(chain.language, func(t *testing.T) {
			v := load(t, newEngine(t), chain.compile(t), nil)
			for _, c := range []struct {
				write sdk.Write
				want  heard
			}{
				{sdk.Write{Filling: true}, heard{"fill 1 half!"}},
				{sdk.Write{}, heard{params}},
				{sdk.Write{Tree: uniform("old"), After: uniform("new")}, heard{params, "warn 0 new", "warn 0 new1", "warn 0 new2"}},
			} {
				var got heard
				c.write.Ops, c.write.Listener = ops, &got
				if err := v.Validate(t.Context(), c.write); err != nil || !slices.Equal(got, c.want) {
					t.Errorf("got %q, %v; want %q", got, err, c.want)
				}
			}
		})
	}
}

// A validator that is compiled again with a newer kit must still load on a server that lacks the newer imports.
func TestAKitImportsOnlyWhatItsValidatorCalls(t *testing.T) {
	everyProbe(t, func(t *testing.T, code []byte) {
		v := load(t, newEngine(t), code, nil).(*wasm.Validator)
		for _, name := range []string{abi.ImportWarn, abi.ImportFill, abi.ImportParams, abi.ImportGetAfter, abi.ImportChildrenAfter} {
			if v.Imports(name) || !v.Imports(abi.ImportGet) {
				t.Errorf("the probe imports %s, or not get", name)
			}
		}
	})
}
