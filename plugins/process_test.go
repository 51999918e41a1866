//go:build slow && unix

package plugins_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin"
)

// TestMain makes this binary a plugin when it is started with that word.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "plugin" {
		plugin.Serve(&idle{})
	}
	if len(os.Args) == 4 && os.Args[1] == "exclusive" {
		plugin.Serve(&exclusive{resource: os.Args[2], path: os.Args[3]})
	}
	if len(os.Args) > 1 && os.Args[1] == "web" {
		plugin.Serve(&web{})
	}
	os.Exit(m.Run())
}

// idle is a frontend that says its process id for an address, once it has asked for what it was not granted.
type idle struct{ up atomic.Bool }

func (*idle) Name() string { return "idle" }

func (f *idle) Ready() (string, error) {
	if !f.up.Load() {
		return "", errors.New("starting")
	}
	return strconv.Itoa(os.Getpid()), nil
}

func (f *idle) Serve(ctx context.Context, host sdk.Host) error {
	if why := os.Getenv("FAIL"); why != "" {
		return errors.New(why)
	}
	if _, err := host.Follow(ctx, sdk.Following{}); !errors.Is(err, sdk.CodeNoAuth) {
		return err
	}
	f.up.Store(true)
	<-ctx.Done()
	return nil
}

// noCore is a host that nothing may reach.
type noCore struct{ sdk.UnimplementedHost }

// Kill -9 of a plugin: the supervisor says so, and it comes back.
func TestKilledPluginComesBack(t *testing.T) {
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	s := plugins.New(slog.New(slog.DiscardHandler), nil)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		ended <- s.Run(ctx, noCore{}, []plugins.Spec{{Name: "idle", Command: path, Args: []string{"plugin"}}})
	}()
	first := untilRuns(t, s, 0)
	if err := syscall.Kill(first, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	second := untilRuns(t, s, 1)
	if second == first {
		t.Errorf("process %d lives on", first)
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if err := syscall.Kill(second, 0); !errors.Is(err, syscall.ESRCH) {
		t.Errorf("process %d outlived its supervisor: %v", second, err)
	}
	if state := s.Status()[0]; state.State != plugins.Stopped || state.Restarts != 1 {
		t.Errorf("%+v", state)
	}
}

// A new program with a new checksum takes the place of the old file. It fails at first, and the old program runs again.
func TestProgramIsReplacedInPlace(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux can start a deleted program")
	}
	program, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "idle")
	install := func(version string) []plugins.Spec {
		program = append(program, version...)
		if err := errors.Join(os.WriteFile(path+".new", program, 0o755), os.Rename(path+".new", path)); err != nil {
			t.Fatal(err)
		}
		return []plugins.Spec{{Name: "idle", Command: path, Args: []string{"plugin"}, SHA256: fmt.Sprintf("%x", sha256.Sum256(program))}}
	}
	s := plugins.New(slog.New(slog.DiscardHandler), nil)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	first := install("1")
	running.Go(func() { _ = s.Run(t.Context(), noCore{}, first) })
	untilRuns(t, s, 0)

	second := install("2")
	if err := s.Restart("idle"); err == nil || s.Status()[0].Restarts != 0 {
		t.Errorf("a restart with the old checksum: %v, %+v", err, s.Status())
	}
	second[0].Env = []string{"FAIL=open-sesame"}
	if _, err := s.Reload(second); !strings.HasSuffix(fmt.Sprint(err), "idle: $FAIL; the old frontends run again") {
		t.Errorf("a reload that fails: %v", err)
	}
	second[0].Env = nil
	if changes, err := s.Reload(second); err != nil || len(changes.Changed) != 1 {
		t.Errorf("a reload: %+v, %v", changes, err)
	}
}

// untilRuns waits until the plugin runs after so many restarts, and returns its process id.
func untilRuns(t *testing.T, s *plugins.Supervisor, restarts int) int {
	t.Helper()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.After(time.Minute); ; {
		states := s.Status()
		if len(states) == 1 && states[0].State == plugins.Running && states[0].Restarts == restarts {
			pid, err := strconv.Atoi(states[0].Where)
			if err != nil {
				t.Fatal(err)
			}
			return pid
		}
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("not running: %+v", states)
		}
	}
}
