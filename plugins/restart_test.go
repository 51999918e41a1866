//go:build slow && linux

package plugins_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/grove-coordination/grove/plugins"
)

// An operator replaces a program without a checksum several times. The first build serves until a new build works.
func TestRestartKeepsTheWorkingBuild(t *testing.T) {
	own, _ := os.Executable()
	program, err := os.ReadFile(own)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "idle")
	install := func(content []byte) string {
		if err := errors.Join(os.WriteFile(path+".new", content, 0o755), os.Rename(path+".new", path)); err != nil {
			t.Fatal(err)
		}
		return fmt.Sprintf("%x", sha256.Sum256(content))
	}
	s := plugins.New(slog.New(slog.DiscardHandler), nil)
	expect := func(err error, outcome, build string) plugins.State {
		t.Helper()
		state := s.Status()[0]
		if !strings.HasSuffix(fmt.Sprint(err), outcome) || state.State != plugins.Running || state.Usage.Build != build {
			t.Fatalf("%v: %s with build %s, want %s with build %s", err, state.State, state.Usage.Build, outcome, build)
		}
		return state
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	first, specs := install(program), []plugins.Spec{{Name: "idle", Command: path, Args: []string{"plugin"}}}
	running.Go(func() { _ = s.Run(t.Context(), noCore{}, specs) })
	untilRuns(t, s, 0)

	install([]byte("#!/bin/sh\nexit 127\n"))
	if state := expect(s.Restart("idle"), "nothing was changed", first); state.Restarts != 0 {
		t.Errorf("a failed trial has stopped the frontend: %+v", state)
	}

	install(fmt.Appendf(nil, "#!/bin/sh\nFAIL=late exec %q plugin\n", own))
	state := expect(s.Restart("idle"), "late; the old frontends run again", first)
	if err := syscall.Kill(untilRuns(t, s, state.Restarts), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	untilRuns(t, s, state.Restarts+1)
	expect(s.Restart("idle"), "late; the old frontends run again", first)
	_, err = s.Reload([]plugins.Spec{{Name: "idle", Command: path}})
	expect(err, "late; the old frontends run again", first)

	second := install(append(program, '2'))
	expect(s.Restart("idle"), "<nil>", second)

	// This program cannot run twice, so its second restart has no trial that could pass.
	exclusive := install(fmt.Appendf(nil,
		"#!/bin/sh\nexec 9>%q\nflock -n 9 || exit 1\nexec %q plugin\n", path+".lock", own))
	expect(s.Restart("idle"), "<nil>", exclusive)
	expect(s.Restart("idle"), "<nil>", exclusive)
}
