package errorline

import (
	"os"
	"strings"
	"testing"
)

// find returns the error and the last line, with a bar between them.
func find(output string) string {
	var f Finder
	f.Note(output)
	return f.Failure() + "|" + f.Last()
}

func TestOutputOfRealRuntimes(t *testing.T) {
	for name, want := range map[string]string{
		"bash-syntax": "a.sh: line 1: syntax error near unexpected token `then'|",
		"sh-missing":  "a.sh: 1: tunnel9: not found|cleaning up",
		"go-deadlock": "fatal error: all goroutines are asleep - deadlock!|",
		"go-nil":      "panic: runtime error: invalid memory address or nil pointer dereference|",
		"go-panic":    "panic: no port|",
		"java-cause": `Exception in thread "main" java.lang.IllegalStateException: no port; ` +
			`caused by java.lang.NumberFormatException: For input string: "x"|`,
		"java-option":    "Unrecognized option: --bad|",
		"node-file":      "Error: ENOENT: no such file or directory, open 'key.pem'|",
		"node-module":    "Error: Cannot find module 'grpc9'|",
		"node-string":    "|no port",
		"python-chain":   "ValueError: no port (/app/a.py, line 2, in <module>)|see the manual",
		"python-group":   "OSError: no port (/app/a.py, line 2, in f)|",
		"python-syntax":  "SyntaxError: invalid syntax (/app/a.py, line 1)|",
		"rust-backtrace": "thread 'main' (20205) panicked at main.rs:1:11: no port|",
		"rust-panic":     "thread 'main' (20203) panicked at main.rs:1:11: no port|",
	} {
		output, err := os.ReadFile("testdata/" + name + ".txt")
		if got := find("starting\n" + string(output)); err != nil || got != want {
			t.Errorf("%s: got %q (%v), want %q", name, got, err, want)
		}
	}
}

func TestOtherOutput(t *testing.T) {
	for _, test := range []struct{ output, want string }{
		{"", "|"},
		{"no port\nexit status 1", "|no port"},
		{"npm error Missing script\nnpm error A log is in /x", "|npm error Missing script"},
		{"Error: no start\n\nCaused by:\n    no port\n\nStack backtrace:\n   0: main", "Error: no start; caused by no port|"},
		{"Busy: no port\n    at f (a.js:1:1) {\n  code: 1\n}\nNode.js v20.1.0", "Busy: no port|"},
		{"panic: no port\na.sh: line 2:  77 Aborted ./a", "panic: no port|"},
		{"flag provided but not defined: -x\nUsage of a:\n  -v\tverbose", "flag provided but not defined: -x|"},
		{"Error: survived\n" + strings.Repeat("serving\n", maxAge) + "no port", "|no port"},
		{"panic: " + strings.Repeat("x", MaxLine) + "\nmain.main()", "|"},
	} {
		if got := find(test.output); got != test.want {
			t.Errorf("%q: got %q, want %q", test.output, got, test.want)
		}
	}
}
