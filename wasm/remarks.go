package wasm

import (
	"bytes"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/grove-coordination/grove/sdk"
)

// maxFilled is how many bytes more than its request a call may pass to fill.
const maxFilled = 4 << 20

// remarks holds the warnings and the data that a module has given in one call. They count only if the call ends well.
type remarks struct {
	warnings []sdk.Warning
	fills    map[int][]byte // by operation
	room     int            // bytes that fill still takes
}

// tell passes the remarks to the listener of the write.
func (r *remarks) tell(write *sdk.Write) {
	for _, w := range r.warnings {
		write.Warn(w.Op, w.Reason)
	}
	for op := 0; op < len(write.Ops) && r.fills != nil; op++ {
		if data, ok := r.fills[op]; ok {
			write.Fill(op, data)
		}
	}
}

// warn is grove.warn(op, text, size).
func warn(in *instance, stack []uint64) {
	op, text := in.operation(stack[0]), in.argument(stack[1], min(uint32(stack[2]), maxReason+utf8.UTFMax))
	if len(in.said.warnings) < sdk.MaxWarnings {
		in.said.warnings = append(in.said.warnings, sdk.Warning{Op: op, Reason: oneLine(string(text), maxReason)})
	}
}

// fill is grove.fill(op, data, size).
func fill(in *instance, stack []uint64) {
	op, data := in.operation(stack[0]), in.argument(stack[1], uint32(stack[2]))
	if !in.write.Filling {
		return
	}
	if in.said.room -= len(data); in.said.room < 0 {
		panic(errors.New("fill got over 4 MiB more than the write has"))
	}
	if in.said.fills == nil {
		in.said.fills = make(map[int][]byte)
	}
	in.said.fills[op] = bytes.Clone(data)
}

// operation returns the index that a module has passed. A panic in a host function is a trap.
func (in *instance) operation(index uint64) int {
	if uint64(uint32(index)) >= uint64(len(in.write.Ops)) {
		panic(fmt.Errorf("the write has no operation %d", int32(index)))
	}
	return int(uint32(index))
}

// argument returns the bytes that a module has passed, and lets it pay for them.
func (in *instance) argument(address uint64, size uint32) []byte {
	lent, ok := in.read(uint32(address), size)
	if !ok {
		panic(errors.New("an argument lies outside of memory"))
	}
	in.pay(len(lent))
	return lent
}
