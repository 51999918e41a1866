//go:build slow && unix

package plugins_test

import (
	"log/slog"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/grove-coordination/grove/plugins"
)

func TestKillIsReportedUntilTheNextRestart(t *testing.T) {
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	s := plugins.New(slog.New(slog.DiscardHandler), nil)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		_ = s.Run(t.Context(), noCore{}, []plugins.Spec{{Name: "idle", Command: path, Args: []string{"plugin"}}})
	})
	s.Kill(untilRuns(t, s, 0), "it leaks")
	untilRuns(t, s, 1)
	const want = "the member killed the process because it leaks"
	if state := s.Status()[0]; state.LastError != want || !strings.HasSuffix(state.Warning, want) {
		t.Errorf("after the kill: %+v", state)
	}
	if err := s.Restart("idle"); err != nil || s.Status()[0].Warning != "" {
		t.Errorf("after a restart: %v, %+v", err, s.Status())
	}
}
