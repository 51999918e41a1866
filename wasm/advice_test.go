package wasm

import (
	"errors"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/abi"
	. "github.com/grove-coordination/grove/wasm/wasmtest"
)

// Whoever has forgotten a flag of a compiler is told which.
func TestAdvice(t *testing.T) {
	importing := func(module, name string) []byte {
		return with(func(m *Module) {
			m.Imports, m.Elements = []Import{{Module: module, Name: name, Sig: ":"}}, nil
		})
	}
	program := func(m *Module) { m.Funcs = append(m.Funcs, Func{Export: "_start", Sig: ":"}) }
	e := newEngine(t, Config{})
	for want, code := range map[string][]byte{
		"GOOS=wasip1 instead":          importing("gojs", "runtime.resetMemoryDataView"),
		"--use abort=":                 importing("env", "abort"),
		"no Math.random":               importing("env", "seed"),
		"has no Date":                  importing("env", "Date.now"),
		"needs a browser":              importing("__wbindgen_placeholder__", "__wbindgen_describe"),
		"link the file that does":      importing("env", "grove_reject"),
		"give the rule more memory":    with(func(m *Module) { m.Pages = 300 }),
		"Grove's library":              with(export(abi.ExportMarker)),
		"GOARCH=wasm":                  []byte("\x7fELF\x02\x01\x01"),
		"wat2wasm":                     []byte("\n(module)"),
		"for wasm32-unknown-unknown":   []byte("\x00asm\x0d\x00\x01\x00"),
		"gunzip":                       []byte("\x1f\x8b\x08"),
		"Rust as a cdylib":             with(func(m *Module) { program(m); export(abi.ExportMarker)(m) }),
		"Go with -buildmode=c-shared,": with(func(m *Module) { program(m); m.Funcs[3].Body = Code(0) }),
	} {
		_, err := e.Load(t.Context(), sdk.Module{Code: code})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%v, want %q", err, want)
		}
	}
	working := with(program)
	if _, err := e.Load(t.Context(), sdk.Module{Code: working}); err != nil {
		t.Errorf("a program that works as a validator: %v", err)
	}
}

// The trace of a module that can read other nodes says that its rule does not let it.
func TestATraceSaysThatTheRuleLacksReads(t *testing.T) {
	m := Guest(Code(0x00))
	m.Elements = []uint32{1}
	m.Imports = []Import{{Module: abi.ModuleGrove, Name: abi.ImportGetAfter, Sig: "iiii:i"}}
	e := newEngine(t, Config{})
	reading, other := load(t, e, sdk.Module{Code: m.Encode()}), load(t, e, sdk.Module{Code: Guest(Code(0x00)).Encode()})
	for i, c := range []struct {
		v    *Validator
		tree sdk.Tree
		want bool
	}{{reading, nil, true}, {reading, nodes{}, false}, {other, nil, false}} {
		write := set("/a", "x")
		write.Tree = c.tree
		fault, ok := errors.AsType[*Fault](c.v.Validate(t.Context(), write))
		if !ok {
			t.Fatalf("case %d does not fail", i)
		}
		if strings.Contains(fault.Trace(), adviceToRead) != c.want {
			t.Errorf("case %d has the trace %q", i, fault.Trace())
		}
	}
	for message, want := range map[string]bool{
		"runtime error: invalid memory address or nil pointer dereference": true,
		"called `Option::unwrap()` on a `None` value":                      true,
		"no port": false,
	} {
		var call transcript
		call.add([]byte("panic: " + message))
		if reading.mayHaveRead(&call) != want {
			t.Errorf("the panic %q: want %v", message, want)
		}
	}
}
