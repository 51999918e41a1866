package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"slices"
	"strings"
	"testing"
)

// hidesAction reports whether an if begins with a bare call, a count, a send, or a store that its condition does not test.
func hidesAction(s *ast.IfStmt) bool {
	assign, assigns := s.Init.(*ast.AssignStmt)
	switch {
	case s.Init == nil, assigns && assign.Tok == token.DEFINE:
		return false
	case !assigns, assign.Tok != token.ASSIGN:
		return true
	}
	for node := range ast.Preorder(s.Cond) {
		tested, ok := node.(ast.Expr)
		if ok && slices.ContainsFunc(assign.Lhs, func(target ast.Expr) bool { return types.ExprString(target) == types.ExprString(tested) }) {
			return false
		}
	}
	return true
}

// hiddenActions returns the head of each if that hides an action, as one line.
func hiddenActions(file *ast.File, text []byte) (heads []string) {
	for node := range ast.Preorder(file) {
		if s, ok := node.(*ast.IfStmt); ok && hidesAction(s) {
			head := text[s.Pos()-file.FileStart : s.Cond.End()-file.FileStart]
			heads = append(heads, strings.Join(strings.Fields(string(head)), " "))
		}
	}
	return heads
}

// The list has the lines that are older than this rule. Such a line may move, but a change or a copy of it is refused.
func TestNoNewActionHidesInAnIf(t *testing.T) {
	list, err := os.ReadFile("testdata/hidden-actions.txt")
	if err != nil {
		t.Fatal(err)
	}
	allowed := map[string]int{}
	for line := range strings.Lines(string(list)) {
		allowed[strings.TrimSpace(line)]++
	}
	for _, s := range sources(t) {
		if s.test {
			continue
		}
		for _, head := range hiddenActions(s.ast, s.text) {
			allowed[head]--
			if allowed[head] < 0 {
				t.Errorf("%s: give the action a line of its own: %s", s.name, head)
			}
		}
	}
}

func TestHiddenActionsAreFound(t *testing.T) {
	for head, hidden := range map[string]bool{
		"if delete(m, k); len(m) == 0": true, "if m[k] = v; k.Revoked": true, "if n++; n > 3": true, "if n += 2; n > 3": true,
		"if c <- v; done": true, "if done": false, "if err := f(); err != nil": false, "if s.v, err = f(); err != nil": false,
	} {
		text := []byte("package p\nfunc _() { " + head + " {} }")
		file, err := parser.ParseFile(token.NewFileSet(), "", text, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := hiddenActions(file, text); slices.Contains(got, head) != hidden {
			t.Errorf("%s: found %q", head, got)
		}
	}
}
