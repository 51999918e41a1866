package render

import (
	"slices"
	"strings"
	"text/template/parse"
)

// The names of rendering.nest and rendering.noteZero. The parser does not know them, so no user's template can call them.
const nestFunction, zeroFunction = "_nest", "_zero"

// addedCall is what the instrumenter adds to the commands that an error quotes.
const addedCall = " | " + zeroFunction + " ..."

// instrumenter changes a parsed template, so that a rendering learns what the template does.
type instrumenter struct{ text string }

// block starts a block with an empty text, so that each round of a loop writes. It surrounds each call of a template with
// the numbers of blocks and ranges in which the call is.
func (in instrumenter) block(block *parse.ListNode, blocks, ranges int) {
	if block == nil {
		return
	}
	nodes := []parse.Node{&parse.TextNode{NodeType: parse.NodeText}}
	for _, n := range block.Nodes {
		nodes = append(nodes, n)
		switch n := n.(type) {
		case *parse.ActionNode:
			in.operands(n.Pipe)
		case *parse.IfNode:
			in.branch(&n.BranchNode, blocks+1, ranges)
		case *parse.WithNode:
			in.branch(&n.BranchNode, blocks+1, ranges)
		case *parse.RangeNode:
			in.branch(&n.BranchNode, blocks+1, ranges+1)
		case *parse.TemplateNode:
			in.operands(n.Pipe)
			enter, leave := pipeOf(call(nestFunction, blocks, ranges)), pipeOf(call(nestFunction, -blocks, -ranges))
			nodes = append(nodes[:len(nodes)-1], &parse.ActionNode{Pipe: enter}, n, &parse.ActionNode{Pipe: leave})
		}
	}
	block.Nodes = nodes
}

func (in instrumenter) branch(b *parse.BranchNode, blocks, ranges int) {
	in.operands(b.Pipe)
	if b.NodeType != parse.NodeRange {
		b.Pipe.Cmds = append(b.Pipe.Cmds, in.noteZero(b))
	}
	in.block(b.List, blocks, ranges)
	in.block(b.ElseList, blocks, ranges)
}

// operands passes each operand whose truth 'and', 'or' or 'not' tests through noteZero. 'and' and 'or' do not test their
// last operand, which may come from the command before.
func (in instrumenter) operands(n parse.Node) {
	if chain, ok := n.(*parse.ChainNode); ok {
		n = chain.Node
	}
	pipe, _ := n.(*parse.PipeNode)
	if pipe == nil {
		return
	}
	for i, cmd := range slices.Backward(pipe.Cmds) {
		name := cmd.Args[0].String()
		for j, operand := range cmd.Args {
			in.operands(operand)
			tested := name == "not" || (name == "and" || name == "or") && (i > 0 || j < len(cmd.Args)-1)
			if tested && j > 0 && operand.Type() != parse.NodeNil {
				cmd.Args[j] = pipeOf(&parse.CommandNode{Pos: operand.Position(), Args: []parse.Node{operand}}, in.noteZero(operand))
			}
		}
		if name == "not" && i > 0 {
			pipe.Cmds = slices.Insert(pipe.Cmds, i, in.noteZero(cmd))
		}
	}
}

func (in instrumenter) noteZero(at parse.Node) *parse.CommandNode {
	cmd := call(zeroFunction, 1+strings.Count(in.text[:at.Position()], "\n"))
	cmd.Args[1].(*parse.NumberNode).Pos = at.Position() // an error about the type of the result names the last operand
	return cmd
}

func pipeOf(commands ...*parse.CommandNode) *parse.PipeNode { return &parse.PipeNode{Cmds: commands} }

func call(function string, numbers ...int) *parse.CommandNode {
	cmd := &parse.CommandNode{Args: []parse.Node{parse.NewIdentifier(function)}}
	for _, n := range numbers {
		cmd.Args = append(cmd.Args, &parse.NumberNode{IsInt: true, Int64: int64(n), Text: "..."})
	}
	return cmd
}
