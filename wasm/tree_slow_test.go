//go:build slow

package wasm

import (
	"errors"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func TestGuestReadsTheTree(t *testing.T) {
	v := loadProbe(t, Config{})
	write := set("/tree", "x")
	tests := []struct {
		old  *sdk.Node
		tree sdk.Tree
		want string
	}{
		{nil, nil, "nothing is told"},
		{&sdk.Node{}, nodes{}, `old false , ["a 0 bytes version 0" "b 0 bytes version 0"], missing false false`},
		{&sdk.Node{Present: true, Data: []byte("before")}, nodes{"/dir/a": "short", "/dir/b": string(make([]byte, 100_000))},
			`old true before, ["a 5 bytes version 3" "b 100000 bytes version 3"], missing false false`},
		{nil, nil, "nothing is told"},
	}
	for _, test := range tests {
		write.Ops[0].Old, write.Tree = test.old, test.tree
		rejection, ok := errors.AsType[*sdk.Rejection](v.Validate(t.Context(), write))
		if !ok || rejection.Reason != test.want {
			t.Errorf("%v, want %q", rejection, test.want)
		}
	}
}
