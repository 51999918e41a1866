package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// replicated lists the packages that the replicated state machine, core/state/fsm, may reach.
var replicated = []string{
	"sdk", "core/feed", "core/state/history", "core/state/feature", "core/admit/footprint", "core/state/fsm",
	"core/session/holdings", "core/base/bulk", "core/limits/storage",
	"core/session/sessiontable", "core/auth/accounts", "core/keys", "core/backup/leap", "core/base/varint",
	"core/replica/batch", "core/state/roster", "core/state/tree", "core/state/txn", "core/auth/public", "core/state/subscriptions",
	"core/state/deletedkeys",
}

// harmless lists what these packages may use of the impure ones: none of it reads a clock or touches the network.
var harmless = []string{
	"history.ParseChange", "net.JoinHostPort", "net.SplitHostPort", "time.Duration", "time.Hour", "time.Millisecond", "time.ParseDuration",
}

// impureOfOurs lists the functions of the SDK's packages that have goroutines, I/O or randomness.
var impureOfOurs = []string{"sdk.NewCaller", "access.Do", "access.HashPassword", "access.NewToken"}

// impurities returns what a file does that the replicated state must not do.
func impurities(file *ast.File) (found []string) {
	var imported []string
	for _, spec := range file.Imports {
		name, _ := strconv.Unquote(spec.Path.Value)
		switch target, ours := room(name); {
		case ours && slices.Contains(replicated, target), (target == "sdk/access" || target == "sdk/shared/digest") && spec.Name == nil:
		case target == "sdk/history" && spec.Name == nil:
			imported = append(imported, "history")
		case ours || !standard(name) || spec.Name != nil:
			found = append(found, "imports "+name)
		case slices.Contains(impure, name):
			imported = append(imported, path.Base(strings.TrimSuffix(name, "/v2")))
		}
	}
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.GoStmt:
			found = append(found, "starts a goroutine")
		case *ast.SelectorExpr:
			if from, ok := node.X.(*ast.Ident); ok {
				name := from.Name + "." + node.Sel.Name
				if slices.Contains(impureOfOurs, name) || slices.Contains(imported, from.Name) && !slices.Contains(harmless, name) {
					found = append(found, "uses "+name)
				}
			}
		}
		return true
	})
	return found
}

// The state machine reaches no clock, goroutine, I/O or randomness, not even through the packages that it imports.
func TestReplicatedStateIsPure(t *testing.T) {
	for _, p := range list(t) {
		if name, _ := room(p.ImportPath); name == "sdk" || !slices.Contains(replicated, name) {
			continue
		}
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for _, what := range impurities(file) {
				t.Errorf("%s/%s is part of the replicated state, and %s", p.ImportPath, name, what)
			}
		}
	}
}

func TestImpuritiesAreFound(t *testing.T) {
	for source, want := range map[string]string{
		`import "time"; var d time.Duration`:        "",
		`import "time"; var t = time.Now()`:         "uses time.Now",
		`import clock "time"; var t = clock.Now()`:  "imports time",
		`import "math/rand/v2"; var n = rand.Int()`: "uses rand.Int",
		`func f() { go f() }`:                       "starts a goroutine",
		`import "` + modulePath + `/core/session"`:  "imports " + modulePath + "/core/session",
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; "+source, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(impurities(file), ", "); got != want {
			t.Errorf("%s: found %q, want %q", source, got, want)
		}
	}
}
