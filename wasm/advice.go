package wasm

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tetratelabs/wazero"

	"github.com/grove-coordination/grove/sdk/shared/abi"
)

// advice says what the author of a module has probably done, by a part of the reason for which the module is refused.
var advice = []struct{ reason, text string }{
	{"imports gojs.", "build Go with GOOS=wasip1 instead of GOOS=js"},
	{"imports env.abort,", "compile AssemblyScript with --use abort=grove_abort"},
	{"imports env.seed,", "a validator has no Math.random"},
	{"imports env.Date", "a validator has no Date: the write has the time"},
	{"imports env.console", "a validator has no console: use log"},
	{"imports env.trace,", "a validator has no trace: use log"},
	{"imports __wbindgen", "a crate needs a browser: switch off its features for JavaScript"},
	{"imports wbg.", "a crate needs a browser: switch off its features for JavaScript"},
	{"imports extism:host/", "a part of the module is built for Extism: remove its PDK"},
	{"imports wapc.", "a part of the module is built for Kubewarden or waPC: remove its SDK"},
	{"imports env.", "the module does not define this function: link the file that does"},
	{"env.__linear_memory is not a function", "this is an object file: link it with wasm-ld"},
	{"env.memory is not a function", "link without --import-memory"},
	{"instruction 0xfd", "compile without SIMD"},
	{"value type 0x7b", "compile without SIMD"},
	{"instruction 0xfe", "compile without threads"},
	{"section 13", "compile without exceptions"},
	{"memory of kind 0x4", "compile for wasm32 instead of wasm64"},
	{"pages is larger than the limit", "a page has 64 KiB: give the rule more memory, or the module a smaller stack"},
	{"does not export " + abi.ExportMarker, "compile the module with Grove's library for validators, and export the library's functions"},
}

// programs begin files of other kinds that people take for modules.
var programs = []struct{ magic, text string }{
	{"\x7fELF", "is a program for Linux: compile it for WebAssembly, in Go with GOOS=wasip1 GOARCH=wasm, in Rust with --target"},
	{"\xcf\xfa\xed\xfe", "is a program for macOS: compile it for WebAssembly, in Go with GOOS=wasip1 GOARCH=wasm, in Rust with --target"},
	{"MZ", "is a program for Windows: compile it for WebAssembly, in Go with GOOS=wasip1 GOARCH=wasm, in Rust with --target"},
	{"!<arch>", "is a library of object files: link it"},
	{"\x1f\x8b", "is compressed: unpack it with gunzip"},
	{"(module", "is the text of a module: translate it with wat2wasm"},
	{"\x00asm\x0d\x00\x01\x00", "is a WebAssembly component: compile it for wasm32-unknown-unknown or wasm32-wasip1"},
}

// explain adds advice to the reason why a module is refused. Compiled is nil if it does not compile.
func explain(err error, code []byte, compiled wazero.CompiledModule) error {
	for _, p := range programs {
		if bytes.HasPrefix(bytes.TrimSpace(code[:min(len(code), 64)]), []byte(p.magic)) {
			return fmt.Errorf("%w: it %s", err, p.text)
		}
	}
	useless := errors.Is(err, ErrTrap) || strings.Contains(err.Error(), "does not export "+abi.ExportMarker)
	if useless && compiled != nil && isProgram(compiled) {
		return fmt.Errorf("%w: it is built as a program and not as a library: "+
			"build Go with -buildmode=c-shared, Rust as a cdylib, C with -mexec-model=reactor", err)
	}
	for _, a := range advice {
		if strings.Contains(err.Error(), a.reason) {
			return fmt.Errorf("%w: %s", err, a.text)
		}
	}
	return err
}

// isProgram reports whether a module has a main function in the place of one that prepares it for calls.
func isProgram(compiled wazero.CompiledModule) bool {
	functions := compiled.ExportedFunctions()
	return functions["_start"] != nil && functions[abi.ExportInitialize] == nil
}

// adviceToRead ends the trace of a module that may have failed because its rule gives it no tree.
const adviceToRead = "note: a module that reads other nodes must declare that it reads tree, or needs a rule with --reads tree"

// missingValue matches the panics of Go, Rust and AssemblyScript at the use of a value that is not there.
var missingValue = regexp.MustCompile("nil pointer dereference|on a `None` value|[Uu]nexpected '?null")

// mayHaveRead reports whether a failed call may have tried to read other nodes. Every module in Go or Rust imports the
// functions for that, so a panic must also be that of a missing value.
func (v *Validator) mayHaveRead(call *transcript) bool {
	if call.panicked() && !missingValue.Match(call.panic) {
		return false
	}
	return slices.ContainsFunc([]string{abi.ImportGet, abi.ImportChildren, abi.ImportGetAfter, abi.ImportChildrenAfter}, v.Imports)
}
