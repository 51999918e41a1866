package wasm

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	. "github.com/grove-coordination/grove/wasm/wasmtest"
)

func TestATranscriptKeepsTheLinesAroundTheBeginningOfAPanic(t *testing.T) {
	var call transcript
	for i := range 5000 {
		call.add(fmt.Appendf(nil, "line %d\x1b", i))
	}
	for _, line := range []string{"panic: no port", "panic({0x1})", "\t/go/src/runtime/panic.go:860 +0x1",
		"regexp.MustCompile()", "\tregexp/regexp.go:313 +0x3", "main.judge()", "\tmain.go:7 +0x2"} {
		call.add([]byte(line))
	}
	for range 5000 {
		call.add([]byte("main.recurse()"))
	}
	text := strings.Join(call.lines(), "\n")
	if !strings.HasPrefix(text, "(earlier lines are left out)\nline 4") || !strings.Contains(text, "line 4999 \npanic: no port\n") ||
		len(text) > maxLogged+maxPanic+100 {
		t.Errorf("%d bytes:\n%s", len(text), text)
	}
	if got := call.headline(); got != "panic: no port at main.go:7" {
		t.Errorf("the headline is %q", got)
	}
	if got := strings.Join(strings.Fields(call.lastLogged()), " "); got != "line 4997 | line 4998 | line 4999" {
		t.Errorf("the last lines are %q", got)
	}
}

// A module that prints nothing may still have the names of its functions. Damaged names cost only the trace.
func TestATrapNamesTheFunction(t *testing.T) {
	functions := []byte{4}
	for index := range byte(4) {
		functions = append(functions, index, 5, 'c', 'h', 'e', 'c', 'k')
	}
	section := append([]byte{4, 'n', 'a', 'm', 'e', 1, byte(len(functions))}, functions...)
	e := newEngine(t, Config{})
	for size := 5; size <= len(section); size++ {
		code := append(append(Guest(Code(0x00)).Encode(), 0, byte(size)), section[:size]...)
		fault, ok := errors.AsType[*Fault](load(t, e, sdk.Module{Code: code}).Validate(t.Context(), set("/a", "x")))
		if !ok || (fault.Trace() == "in check") != (size == len(section)) {
			t.Fatalf("with %d bytes of names: %v, %q", size, fault, fault.Trace())
		}
	}
}
