//go:build slow && unix

package plugins_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
)

// exclusive is a frontend that takes a resource in Configure, and gives no reason if another process has it.
type exclusive struct {
	idle
	resource, path string
	held           any
}

func (f *exclusive) Configure([]byte) error {
	if f.take() != nil {
		return errors.New("no")
	}
	return nil
}

func (f *exclusive) take() (err error) {
	switch f.resource {
	case "broken":
		return errors.ErrUnsupported
	case "pid":
		pid, _ := os.ReadFile(f.path)
		if _, err := os.Stat("/proc/" + string(pid) + "/exe"); err == nil {
			return os.ErrExist
		}
		return os.WriteFile(f.path, fmt.Append(nil, os.Getpid()), 0o600)
	case "unix":
		f.held, err = net.Listen("unix", "@"+f.path[max(len(f.path)-90, 0):])
	case "lock":
		file, err := os.Create(f.path)
		f.held = file
		return errors.Join(err, syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB))
	case "tcp": // the first process chooses the port, on an address that other tests do not use
		port, _ := os.ReadFile(f.path)
		listener, err := net.Listen("tcp", "127.0.92.1:"+string(port))
		if err != nil {
			return err
		}
		f.held = listener
		return os.WriteFile(f.path, fmt.Append(nil, listener.Addr().(*net.TCPAddr).Port), 0o600)
	}
	return err
}

func (f *exclusive) Serve(ctx context.Context, host sdk.Host) error {
	listener, err := net.Listen("tcp", "127.0.0.1:0") // does not excuse a failed trial
	if err != nil {
		return err
	}
	defer listener.Close()
	return f.idle.Serve(ctx, host)
}

// A frontend that cannot run twice restarts. A broken script, which allows no rollback, still fails its trial.
func TestRestartTellsAConflictFromABrokenProgram(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux shows the locks and sockets of a process")
	}
	own, _ := os.Executable()
	for resource, broken := range map[string]string{
		"lock": "echo database is locked >&2; exit 1", "tcp": "exit 1", "unix": "exit 1",
		"nothing": fmt.Sprintf("exec %q exclusive broken -", own),
	} {
		t.Run(resource, func(t *testing.T) {
			t.Parallel()
			script := filepath.Join(t.TempDir(), "run")
			install := func(text string) {
				if err := errors.Join(os.WriteFile(script+".new", []byte(text), 0o600), os.Rename(script+".new", script)); err != nil {
					t.Fatal(err)
				}
			}
			install(fmt.Sprintf("%q exclusive %s %q; exit", own, resource, script+".held"))
			s := plugins.New(slog.New(slog.DiscardHandler), nil)
			var running sync.WaitGroup
			t.Cleanup(running.Wait)
			running.Go(func() {
				_ = s.Run(t.Context(), noCore{}, []plugins.Spec{{Name: "idle", Command: "/bin/sh", Args: []string{script}}})
			})
			untilRuns(t, s, 0)
			if err := s.Restart("idle"); err != nil {
				t.Fatal(err)
			}
			install(broken)
			if err := s.Restart("idle"); !strings.HasSuffix(fmt.Sprint(err), "nothing was changed") {
				t.Errorf("a broken script: %v", err)
			}
		})
	}
}

// The member cannot see the purpose of a PID file. The frontend restarts and upgrades, but a broken build changes nothing.
func TestRestartOfABinaryWithAPIDFile(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux shows the executable of a process")
	}
	program, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "idle")
	install := func(content []byte) {
		if err := errors.Join(os.WriteFile(path+".new", content, 0o755), os.Rename(path+".new", path)); err != nil {
			t.Fatal(err)
		}
	}
	install(program)
	s := plugins.New(slog.New(slog.DiscardHandler), nil)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		_ = s.Run(t.Context(), noCore{}, []plugins.Spec{{Name: "idle", Command: path, Args: []string{"exclusive", "pid", path + ".pid"}}})
	})
	untilRuns(t, s, 0)
	if err := s.Restart("idle"); err != nil {
		t.Errorf("the same build: %v", err)
	}
	install(append(program, '2'))
	if err := s.Restart("idle"); err != nil {
		t.Errorf("a new build: %v", err)
	}
	install([]byte("#!/bin/sh\nexit 1\n"))
	if err := s.Restart("idle"); !strings.HasSuffix(fmt.Sprint(err), "nothing was changed") {
		t.Errorf("a broken build: %v", err)
	}
}
