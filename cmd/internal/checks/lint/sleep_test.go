package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"testing"
)

// onlySleeps reports whether a function starts a timer, waits for a context, and calls nothing else.
func onlySleeps(f *ast.FuncDecl) bool {
	var timer, done, other bool
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectStmt:
			other = other || len(n.Body.List) != 2
		case *ast.CallExpr:
			var name string
			switch called := n.Fun.(type) {
			case *ast.SelectorExpr:
				name = called.Sel.Name
			case *ast.Ident:
				name = called.Name
			}
			switch {
			case slices.Contains([]string{"After", "NewTimer", "WithTimeout"}, name):
				timer = true
			case name == "Done":
				done = true
			case !slices.Contains([]string{"Stop", "Err", "Cause", "cancel"}, name):
				other = true
			}
		}
		return true
	})
	return timer && done && !other
}

func TestNoCopyOfTheSleep(t *testing.T) {
	for _, p := range list(t) {
		name, _ := room(p.ImportPath)
		if !fits(name, []string{"adapters/...", "cmd/...", "core/...", "sdk/..."}) {
			continue
		}
		sleeps := 0
		for _, file := range p.GoFiles {
			parsed, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, file), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for _, decl := range parsed.Decls {
				if f, ok := decl.(*ast.FuncDecl); ok && f.Recv == nil && onlySleeps(f) {
					sleeps++
					if filepath.Base(name) != "sleep" {
						t.Errorf("%s/%s: call sleep.For instead of %s", name, file, f.Name)
					}
				}
			}
		}
		if filepath.Base(name) == "sleep" && sleeps != 1 {
			t.Errorf("%s: the rule finds %d functions that sleep", name, sleeps)
		}
	}
}
