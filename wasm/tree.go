package wasm

import (
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/abi"
)

// getNode is grove.get(path, size, into, room).
func getNode(in *instance, stack []uint64) { in.readNode(nodeBefore, in.write.Tree, stack) }

// getChildren is grove.children(path, size, into, room).
func getChildren(in *instance, stack []uint64) { in.readChildren(childrenBefore, in.write.Tree, stack) }

// getNodeAfter is grove.get_after(path, size, into, room).
func getNodeAfter(in *instance, stack []uint64) { in.readNode(nodeAfter, in.write.After, stack) }

// getChildrenAfter is grove.children_after(path, size, into, room).
func getChildrenAfter(in *instance, stack []uint64) {
	in.readChildren(childrenAfter, in.write.After, stack)
}

// getParams is grove.params(op, into, room).
func getParams(in *instance, stack []uint64) {
	op := &in.write.Ops[in.operation(stack[0])]
	node := op.Params
	if stack[0] = 0; node == nil {
		return
	}
	in.grant(parameters, op.ParamsPath, abi.NodeSize(node))
	if into := in.answer(stack, 1, abi.NodeSize(node)); into != nil {
		abi.AppendNode(into, node)
	}
}

func (in *instance) readNode(from source, tree sdk.Tree, stack []uint64) {
	path, ok := in.asked(tree, stack)
	if !ok {
		return
	}
	node := tree.Get(path)
	in.grant(from, path, abi.NodeSize(&node))
	if into := in.answer(stack, 2, abi.NodeSize(&node)); into != nil {
		abi.AppendNode(into, &node)
	}
}

func (in *instance) readChildren(from source, tree sdk.Tree, stack []uint64) {
	path, ok := in.asked(tree, stack)
	if !ok {
		return
	}
	names := tree.Children(path)
	size := abi.ChildrenSize(names)
	in.grant(from, path, size)
	if into := in.answer(stack, 2, size); into != nil {
		abi.AppendChildren(into, names)
	}
}

// asked is the path that a module asks for, paid for by its length. When it may not ask, the answer is 0.
func (in *instance) asked(tree sdk.Tree, stack []uint64) (string, bool) {
	path, ok := in.read(uint32(stack[0]), uint32(stack[1]))
	if ok = ok && tree != nil; !ok {
		stack[0] = 0
		return "", false
	}
	in.pay(len(path))
	return string(path), true
}

// pay takes from the slice of fuel under way, which may then be less than nothing: the guest finds out before its next
// loop or function, and else the host when it returns.
func (in *instance) pay(price int) {
	in.current.Set(uint64(int64(in.current.Get()) - int64(price)))
}

// answer says how large the answer is and lets the module pay for it. It returns the guest's memory to append to, or
// nil when there is too little of it. The parameters into and room begin at stack[at].
func (in *instance) answer(stack []uint64, at, size int) []byte {
	into, room := uint32(stack[at]), uint32(stack[at+1])
	stack[0] = uint64(size)
	in.pay(size)
	if uint64(size) > uint64(room) {
		return nil
	}
	lent, ok := in.read(into, uint32(size))
	if !ok {
		stack[0] = 0
		return nil
	}
	return lent[:0]
}
