package main

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// With the argument serve and this variable, the test binary prints its timer slack, after the init of timerslack_linux.go.
const printSlack = "TEST_PRINT_SLACK"

func init() {
	if os.Getenv(printSlack) != "" {
		slack, _ := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
		fmt.Println(slack, os.Getenv(slackIsSet))
		os.Exit(0)
	}
}

// The server changes its timer slack only on few processors, and only if the operator has chosen none. Its plugins do not
// see the variable that it uses for that.
func TestServerRelaxesItsTimers(t *testing.T) {
	runtime.LockOSThread() // the server inherits the slack of this thread, which ends with the test
	for _, c := range []struct {
		processors string
		inherited  uintptr
		want       string
	}{{"2", 50_000, "500000"}, {"8", 50_000, "50000"}, {"2", 60_000, "60000"}} {
		if err := unix.Prctl(unix.PR_SET_TIMERSLACK, c.inherited, 0, 0, 0); err != nil {
			t.Skip("this system has no timer slack:", err)
		}
		cmd := exec.CommandContext(t.Context(), "grove", "serve")
		cmd.Env = append(os.Environ(), "GOMAXPROCS="+c.processors, printSlack+"=1")
		if out, err := cmd.CombinedOutput(); strings.TrimSpace(string(out)) != c.want {
			t.Errorf("%+v: printed %q, %v", c, out, err)
		}
	}
}
