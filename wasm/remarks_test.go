package wasm

import (
	"errors"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/abi"
	. "github.com/grove-coordination/grove/wasm/wasmtest"
)

// callCount counts the calls of Warn and Fill.
type callCount int

func (c *callCount) Warn(int, string) { *c++ }
func (c *callCount) Fill(int, []byte) { *c++ }

func TestACallThatFailsLeavesNoWarningAndNoData(t *testing.T) {
	e := newEngine(t, Config{})
	call := func(op, address, size int32) []byte { return Code(I32(op), I32(address), I32(size), 0x10, 0) }
	forEver := Code(0x03, 0x40, call(0, 0, 60_000), 0x0c, 0, 0x0b)
	for _, c := range []struct {
		name, function string
		body           []byte
		want           error
		heard          callCount
	}{
		{"a warning", abi.ImportWarn, call(0, 0, 4), nil, 1},
		{"the last data counts", abi.ImportFill, Code(call(0, 0, 4), call(0, 0, 5)), nil, 1},
		{"no such operation", abi.ImportWarn, Code(call(0, 0, 4), call(1, 0, 4)), ErrTrap, 0},
		{"outside of memory", abi.ImportFill, Code(call(0, 0, 4), call(0, 0, -1)), ErrTrap, 0},
		{"endless warnings", abi.ImportWarn, forEver, ErrFuel, 0},
		{"endless data", abi.ImportFill, forEver, ErrTrap, 0},
	} {
		m := Guest(Code(c.body, I64(0)))
		m.Elements, m.Imports = []uint32{1}, []Import{{Module: abi.ModuleGrove, Name: c.function, Sig: "iii:"}}
		var heard callCount
		write := set("/a", "x")
		write.Listener, write.Filling = &heard, c.function == abi.ImportFill
		if err := load(t, e, sdk.Module{Code: m.Encode()}).Validate(t.Context(), write); !errors.Is(err, c.want) || heard != c.heard {
			t.Errorf("%s: %v after %d calls", c.name, err, heard)
		}
	}
}
