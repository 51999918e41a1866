package lint

import (
	"slices"
	"strings"
	"testing"
)

// TestServerDoesNotReachTheCommands follows the imports of the server's packages, also through other packages.
func TestServerDoesNotReachTheCommands(t *testing.T) {
	imports := map[string][]string{}
	var chains [][]string
	for _, p := range list(t) {
		name, _ := room(p.ImportPath)
		imports[name] = p.Imports
		if fits(name, []string{"cmd/internal/server/..."}) {
			chains = append(chains, []string{name})
		}
	}
	if len(chains) == 0 {
		t.Fatal("the server has no packages")
	}
	for i := 0; i < len(chains); i++ {
		last := chains[i][len(chains[i])-1]
		if fits(last, []string{"cmd/internal/cli/..."}) {
			t.Errorf("%s: move what both need out of cli", strings.Join(chains[i], " imports "))
			continue
		}
		for _, path := range imports[last] {
			if name, ours := room(path); ours {
				chains = append(chains, append(slices.Clone(chains[i]), name))
			}
		}
		delete(imports, last) // one chain through a package is enough
	}
}
