package cli

import (
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/grove-coordination/grove/sdk"
)

// onTerminal returns what a terminal receives from print.
func onTerminal(t *testing.T, print func(io.Writer)) string {
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer screen.Close()
	number, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	print(terminal)
	terminal.Close()
	received, _ := io.ReadAll(screen) // ends with EIO
	return strings.ReplaceAll(string(received), "\r\n", "\n")
}

func TestOnlyATerminalGetsEscapedText(t *testing.T) {
	const text, escaped = "é配\x1b[2J\r\x7f\u009b\u202e\x9b", `é配\u001b[2J\r\u007f\u009b\u202e\x9b`
	for name, c := range map[string]struct {
		print          func(*Output)
		terminal, pipe string
	}{
		"text": {func(o *Output) { _ = o.Print(text+"\n\t.", nil) }, escaped + "\n\t.\n", text + "\n\t.\n"},
		"list": {func(o *Output) { _ = o.PrintList([]string{text, "."}, nil) }, escaped + "\n.\n", text + "\n.\n"},
		"table": {
			func(o *Output) { _ = o.PrintTable("A", func(row func(...any)) { row(text + "\n.") }) },
			"A\n" + escaped + `\n.` + "\n", "A\n" + text + "\n.\n",
		},
		"JSON": {func(o *Output) { _ = o.PrintJSON("<\x7f\u009b\u202e") }, `"<\u007f\u009b\u202e"` + "\n", "\"<\x7f\u009b\u202e\"\n"},
		"warning": {
			func(o *Output) { warningPrinter(o.Stdout)(sdk.Warning{Validator: "v", Reason: text}) },
			fmt.Sprintln(sdk.Warning{Validator: "v", Reason: escaped}), fmt.Sprintln(sdk.Warning{Validator: "v", Reason: text}),
		},
	} {
		if got := onTerminal(t, func(w io.Writer) { c.print(&Output{Stdout: w}) }); got != c.terminal {
			t.Errorf("%s: a terminal gets %q, want %q", name, got, c.terminal)
		}
		var pipe strings.Builder
		if c.print(&Output{Stdout: &pipe}); pipe.String() != c.pipe {
			t.Errorf("%s: a pipe gets %q, want %q", name, pipe.String(), c.pipe)
		}
	}
}
