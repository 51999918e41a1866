//go:build slow

package supervisor

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// The test runs itself at a terminal. There a job reads a line from it, and leaves a daemon behind.
func TestJobAtATerminal(t *testing.T) {
	if os.Getenv("AT_TERMINAL") != "" {
		s := begin(t, Job{Stdin: strings.NewReader("")}, stubborn+"read status </dev/tty; exit $status")
		s.ends(Exited, 42, s.number())
		return
	}
	keyboard, terminal := openTerminal(t)
	if _, err := io.WriteString(keyboard, "42\n"); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestJobAtATerminal$", "-test.timeout=1m")
	cmd.Env, cmd.Stdin = append(os.Environ(), "AT_TERMINAL=1"), terminal
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func openTerminal(t *testing.T) (keyboard, terminal *os.File) {
	open := func(path string) *os.File {
		f, err := os.OpenFile(path, os.O_RDWR|syscall.O_NOCTTY, 0)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.Close() })
		return f
	}
	keyboard = open("/dev/ptmx")
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	return keyboard, open(fmt.Sprint("/dev/pts/", number))
}
