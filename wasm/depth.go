package wasm

import (
	"context"
	"fmt"
	"slices"

	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/experimental"

	"github.com/grove-coordination/grove/sdk/shared/abi"
	"github.com/grove-coordination/grove/wasm/internal/frames"
)

// maxEngineStack is the most that wazero holds for the stack of a call: 80 MiB, and the 40 MiB from which it has copied.
const maxEngineStack = 120 * mib

var errStack = fmt.Errorf("stack overflow: the nested calls take more than %d MiB; recurse less deeply", frames.MaxStack/mib)

// listenToDepth returns the context for compiling a module whose deep calls reserve memory.
func listenToDepth(ctx context.Context) context.Context {
	return experimental.WithFunctionListenerFactory(ctx, experimental.FunctionListenerFactoryFunc(
		func(f api.FunctionDefinition) experimental.FunctionListener {
			if !slices.Contains(f.ExportNames(), frames.Deepen) {
				return nil
			}
			return experimental.FunctionListenerFunc(reserveStack)
		}))
}

// reserveStack waits until the pool has room for the stack at the next mark. The mark doubles, and so does wazero's stack.
func reserveStack(ctx context.Context, _ api.Module, _ api.FunctionDefinition, params []uint64, _ experimental.StackIterator) {
	in := ctx.Value(instanceKey{}).(*instance)
	in.depth = params[0]
	in.linear.stack = min(2*2*frames.Spread*in.depth, maxEngineStack)
	in.linear.reserve(uint64(cap(in.linear.bytes)))
}

// cause returns why the engine has ended a call.
func (in *instance) cause(ended error) error {
	if in.depth > frames.MaxStack {
		return errStack
	}
	return ended
}

// freeStack lets an instance begin with small stacks. wazero keeps a stack with each function, and never shrinks it.
func (in *instance) freeStack() {
	in.depth, in.linear.stack = 0, 0
	in.module.ExportedGlobal(frames.Mark).(api.MutableGlobal).Set(frames.FirstMark)
	in.alloc = in.module.ExportedFunction(abi.ExportAlloc)
	in.validate = in.module.ExportedFunction(abi.ExportValidate)
}
