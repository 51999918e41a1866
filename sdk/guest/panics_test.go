//go:build slow

package guest_test

import (
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/wasm"
)

func TestEachKitTellsTheMessageAndThePlaceOfAPanic(t *testing.T) {
	rename := strings.NewReplacer(
		"testdata/probe/probe.", "testdata/panics/panics.", "testdata/probe", "testdata/panics", "release/probe.", "release/panics.",
		"--use abort=", "--debug --use abort=grove_abort", "--strip-all", "--strip-debug")
	want := map[string]string{
		"go":             `index out of range(?s:.*)main.go:12 `,
		"rust":           `index out of bounds.*\n +src/lib.rs:10$`,
		"assemblyscript": `the data is too short\n +testdata/panics/panics.ts:7\n(?s:.*)in .*panics`,
		"c":              `assertion failed: .* > 3\n +testdata/panics/panics.c:6`,
	}
	for _, chain := range toolchains {
		if os.Getenv("GROVE_GUESTS") != "require" && chain.language != "go" {
			continue
		}
		t.Run(chain.language, func(t *testing.T) {
			code := toolchain{"panics in " + chain.language, chain.needs, rename.Replace(chain.build)}.compile(t)
			v := load(t, newEngine(t), code, nil)
			judge := func(path, data string) error {
				return v.Validate(t.Context(), sdk.Write{Ops: []sdk.WriteOp{{Kind: sdk.OpSetData, Path: path, Data: []byte(data)}}})
			}
			if err := judge("/earlier", "key:"); err != nil {
				t.Fatal(err)
			}
			fault, ok := errors.AsType[*wasm.Fault](judge("/secret", "x"))
			if !ok || !strings.HasSuffix(fault.Error(), "module trapped: unreachable, after a panic") {
				t.Fatalf("got %v", fault)
			}
			if !regexp.MustCompile(`^/secret\npanic: .*` + want[chain.language]).MatchString(fault.Trace()) {
				t.Errorf("the trace is:\n%s", fault.Trace())
			}
		})
	}
}
