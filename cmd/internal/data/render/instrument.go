package render

import (
	"regexp"
	"slices"
	"text/template/parse"
)

// The functions that instrument adds. The parser does not know them, so no user's template can call them.
const (
	printFunction = "_print"
	orFunction    = "_or"
	withFunction  = "_with"
	rangeFunction = "_range"
	stepFunction  = "_step"
	enterFunction = "_enter"
	leaveFunction = "_leave"
)

// addedCalls matches the added functions in an error of text/template.
var addedCalls = regexp.MustCompile(` \| _or (true|false)| \| _(with|range)| at <_[^>]*>|error calling _\w+: `)

// instrument adds the checks for which text/template has no hook: of each printed value, of each value that 'or' replaces or
// that 'with' or 'range' skips, and of the limits in each loop. isTest says that only the truth of the node matters.
func instrument(n parse.Node, isTest bool) {
	switch n := n.(type) {
	case *parse.ListNode:
		for i := 0; n != nil && i < len(n.Nodes); i++ {
			instrument(n.Nodes[i], false)
		}
	case *parse.ActionNode:
		instrument(n.Pipe, false)
		if len(n.Pipe.Decl) == 0 {
			n.Pipe.Cmds = append(n.Pipe.Cmds, call(n, printFunction))
		}
	case *parse.IfNode:
		instrumentBranch(&n.BranchNode, true)
	case *parse.WithNode:
		isUsed := usesValue(n.List, spellingsOf(n.Pipe), true)
		instrumentBranch(&n.BranchNode, false)
		if isUsed {
			checkSubject(n.Pipe)
		}
	case *parse.RangeNode:
		instrumentBranch(&n.BranchNode, false)
		n.Pipe.Cmds = append(n.Pipe.Cmds, call(n, rangeFunction))
		n.List.Nodes = slices.Insert(n.List.Nodes, 0, action(call(n, stepFunction)))
	case *parse.TemplateNode:
		instrument(n.Pipe, false)
	case *parse.ChainNode:
		instrument(n.Node, false)
	case *parse.PipeNode:
		for i := 0; n != nil && i < len(n.Cmds); i++ {
			instrumentCommand(n.Cmds[i], isTest && len(n.Decl) == 0 && i == len(n.Cmds)-1, i > 0)
		}
	}
}

func instrumentBranch(b *parse.BranchNode, isTest bool) {
	instrument(b.Pipe, isTest)
	instrument(b.List, false)
	instrument(b.ElseList, false)
}

// instrumentCommand checks the operands of 'or' before the fallback, except in the idiom 'or (and TEST A) B'.
func instrumentCommand(cmd *parse.CommandNode, isTest, isPiped bool) {
	name, fallback := functionOf(cmd), cmd.Args[len(cmd.Args)-1]
	replaces := name == "or" && !isTest && !slices.Contains([]string{"0", "false"}, fallback.String())
	isConstant := slices.Contains([]parse.NodeType{parse.NodeBool, parse.NodeNumber, parse.NodeString}, fallback.Type())
	for i, operand := range cmd.Args {
		instrument(operand, name == "not" || isTest && (name == "and" || name == "or" || i == 0))
		pipe, _ := operand.(*parse.PipeNode)
		isIdiom := pipe != nil && functionOf(pipe.Cmds[len(pipe.Cmds)-1]) == "and"
		if replaces && i > 0 && (isPiped || operand != fallback) && operand.Type() != parse.NodeNil && !isIdiom {
			check := call(operand, orFunction, &parse.BoolNode{Pos: operand.Position(), True: isConstant})
			cmd.Args[i] = &parse.PipeNode{Cmds: []*parse.CommandNode{{Args: []parse.Node{operand}}, check}}
		}
	}
}

func functionOf(cmd *parse.CommandNode) string {
	if function, ok := cmd.Args[0].(*parse.IdentifierNode); ok {
		return function.Ident
	}
	return ""
}

// call returns a command whose errors name the line of a node.
func call(at parse.Node, function string, operands ...parse.Node) *parse.CommandNode {
	return &parse.CommandNode{Pos: at.Position(), Args: append([]parse.Node{parse.NewIdentifier(function)}, operands...)}
}

func action(cmd *parse.CommandNode) parse.Node {
	return &parse.ActionNode{Pipe: &parse.PipeNode{Cmds: []*parse.CommandNode{cmd}}}
}
