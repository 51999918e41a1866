package render

import (
	"slices"
	"strings"
	"text/template/parse"
)

// checkSubject adds the check of the value that a 'with' passes to its body. In 'and', the earlier operands are only tests.
func checkSubject(pipe *parse.PipeNode) {
	last := pipe.Cmds[len(pipe.Cmds)-1]
	inner, inParentheses := last.Args[0].(*parse.PipeNode)
	switch {
	case inParentheses && len(last.Args) == 1:
		checkSubject(inner)
	case functionOf(last) != "and":
		pipe.Cmds = append(pipe.Cmds, call(pipe, withFunction))
	case len(pipe.Cmds) > 1: // the piped value is the last operand
		pipe.Cmds = slices.Insert(pipe.Cmds, len(pipe.Cmds)-1, call(pipe, withFunction))
	default:
		if operand := last.Args[len(last.Args)-1]; len(last.Args) > 1 && operand.Type() != parse.NodeNil {
			checked := &parse.PipeNode{Pos: operand.Position(), Cmds: []*parse.CommandNode{{Args: []parse.Node{operand}}}}
			checkSubject(checked)
			last.Args[len(last.Args)-1] = checked
		}
	}
}

// spellingsOf returns the expressions with which the body of a 'with' can name its value: its variables, and its subject.
func spellingsOf(pipe *parse.PipeNode) []string {
	var spellings []string
	for _, variable := range pipe.Decl {
		spellings = append(spellings, variable.String())
	}
	if subject := pipe.Cmds[0].String(); !strings.HasPrefix(subject, ".") { // the body has another dot
		spellings = append(spellings, subject)
	}
	return spellings
}

// usesValue reports whether a part of the body of a 'with' uses its value, and not only the fields or items of that value.
// The value has the given spellings, and is in the dot if inDot is true.
func usesValue(n parse.Node, spellings []string, inDot bool) bool {
	uses := func(n parse.Node) bool { return usesValue(n, spellings, inDot) }
	switch n := n.(type) {
	case *parse.DotNode:
		return inDot
	case *parse.VariableNode:
		return slices.Contains(spellings, n.String())
	case *parse.ListNode:
		return n != nil && slices.ContainsFunc(n.Nodes, uses)
	case *parse.PipeNode:
		return n != nil && slices.ContainsFunc(n.Cmds, func(cmd *parse.CommandNode) bool { return uses(cmd) })
	case *parse.CommandNode:
		if slices.Contains(spellings, n.String()) {
			return true
		}
		if functionOf(n) == "index" && len(n.Args) > 2 {
			return slices.ContainsFunc(n.Args[2:], uses)
		}
		return slices.ContainsFunc(n.Args, uses)
	case *parse.ActionNode:
		return uses(n.Pipe)
	case *parse.TemplateNode:
		return uses(n.Pipe)
	case *parse.IfNode:
		return uses(n.Pipe) || uses(n.List) || uses(n.ElseList)
	case *parse.WithNode:
		return uses(n.Pipe) || usesValue(n.List, spellings, false) || uses(n.ElseList)
	case *parse.RangeNode:
		return usesValue(n.List, spellings, false) || uses(n.ElseList)
	}
	return false
}
