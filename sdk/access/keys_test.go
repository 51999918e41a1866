package access

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func FuzzKeyName(f *testing.F) {
	for _, name := range []string{"app", "", "a/b", "a:b", "50%", "\xff\x00 ü"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		for _, root := range []sdk.KeyRoot{"/etcd", "/a:b/c%"} {
			full := KeyName(root, name)
			if gotRoot, got, _ := SplitKeyName(full); gotRoot != root || got != name || CheckName(full) == nil || strings.Contains(full, ":") {
				t.Errorf("%q at %s is %q, which gives %q at %s", name, root, full, got, gotRoot)
			}
		}
	})
}
