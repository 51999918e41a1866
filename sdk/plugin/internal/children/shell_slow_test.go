//go:build slow && unix

package children

import (
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

// The stories of package plugin try the rest of this package. On Linux they do not reach the shell.
func TestShellKillsTheGroupOfAKilledProgram(t *testing.T) {
	if os.Getenv("GUARDING") != "" {
		child := exec.Command("sleep", "100")
		child.Stdout, child.SysProcAttr = os.Stdout, &syscall.SysProcAttr{Setpgid: true}
		err := child.Start()
		if err != nil {
			t.Fatal(err)
		}
		defer shellGuard(child.Process.Pid)()
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {}
	}
	program := exec.Command(os.Args[0], "-test.run="+t.Name())
	program.Env = append(os.Environ(), "GUARDING=1")
	program.Stdout, program.WaitDelay = io.Discard, time.Minute // Run waits for the child, which holds the pipe
	began := time.Now()
	err := program.Run()
	if err == nil || err.Error() != "signal: killed" {
		t.Fatalf("the program ended with %v", err)
	}
	if time.Since(began) >= program.WaitDelay {
		t.Error("the child outlives the program")
	}
}
