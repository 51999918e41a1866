//go:build slow && unix

package nats

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin"
)

// TestMain makes this binary the adapter's process when it is started with that word and a file for its
// process id.
func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == "nats" {
		if err := os.WriteFile(os.Args[2], []byte(strconv.Itoa(os.Getpid())), 0o600); err != nil {
			panic(err)
		}
		plugin.Serve(New())
	}
	raiseParallelLimit()
	os.Exit(m.Run())
}

// Kill -9 of the adapter's process, with the embedded server in it, in the middle of its work: when it is back,
// nothing is missing and nothing is there twice.
func TestKilledProcessGoesOn(t *testing.T) {
	Parallel(t)
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	settings, err := json.Marshal(map[string]any{"store_dir": t.TempDir(), "listen": "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	pidFile := filepath.Join(t.TempDir(), "pid")
	client := plugin.New(plugin.Command{Name: "nats", Path: path, Args: []string{"nats", pidFile}, Settings: settings, Log: quiet})
	tree := newTree()
	const kills = 3
	var where string
	for kill := range kills + 1 {
		tree.grow(1000)
		last := int64(1000 * (kill + 1))
		given := make(chan struct{})
		var once atomic.Bool
		tree.mu.Lock()
		tree.given = func(zxid int64) { // half of what is new has been taken
			if zxid > last-500 && once.CompareAndSwap(false, true) {
				close(given)
			}
		}
		tree.mu.Unlock()
		ctx, stop := context.WithCancel(t.Context())
		served := make(chan error, 1)
		go func() { served <- client.Serve(ctx, tree) }()
		<-given
		until(t, "adapter ready", func() bool { where, err = client.Ready(); return err == nil })
		js := jsAt(t, where)
		until(t, "on its way", func() bool { return stored(js) > 0 })
		if kill < kills {
			if err := syscall.Kill(readPid(t, pidFile), syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
			if err := <-served; err == nil {
				t.Error("its death was not noticed")
			}
			js.Conn().Close() // another test may get the port
			stop()
			continue
		}
		until(t, "all stored", func() bool { return stored(js) >= uint64(len(tree.wants())) })
		if err := compare(contents(t, js), tree.wants()); err != nil {
			t.Error(err)
		}
		stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	}
}

func readPid(t *testing.T, file string) int {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(string(text))
	if err != nil {
		t.Fatal(err)
	}
	return pid
}

// fileLimit is the size in bytes beyond which a file cannot grow.
const fileLimit = 2 << 20

// limitFiles makes every write of this process fail that is behind fileLimit in its file, as on a full disk, until the
// function that it returns is called.
func limitFiles(t *testing.T) (unlimited func()) {
	t.Helper()
	signal.Ignore(syscall.SIGXFSZ)
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_FSIZE, &before); err != nil {
		t.Fatal(err)
	}
	set := func(limit uint64) {
		if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: limit, Max: before.Max}); err != nil {
			t.Error(err)
		}
	}
	set(fileLimit)
	unlimited = func() { set(before.Cur) }
	t.Cleanup(unlimited)
	return unlimited
}

// A stream that could not be written to continues once the disk takes data again, and has every change once and in order.
// The limit applies to a whole process, so the test runs itself in another one.
func TestEmbeddedServerContinuesAfterWriteErrors(t *testing.T) {
	if os.Getenv("GROVE_OWN_PROCESS") == "" {
		t.Parallel()
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=5m")
		cmd.Env = append(os.Environ(), "GROVE_OWN_PROCESS=1")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}
	tree := newTree()
	f := configured(t, map[string]any{"store_dir": t.TempDir(), "listen": ReserveAddress(t), "kv": "tree"})
	f.stallTimeout = 0
	a := run(t, f, tree)
	until(t, "ready", func() bool { _, err := a.Ready(); return err == nil })
	where, _ := a.Ready()
	js := jsAt(t, where)
	all := func() bool { return stored(js) == uint64(len(tree.wants())) }
	tree.grow(20)
	tree.add(sdk.Change{Kind: sdk.Created, Path: "/large", Data: make([]byte, fileLimit)})
	until(t, "all stored", all)
	unlimited := limitFiles(t)
	tree.grow(20)
	until(t, "failure told", func() bool { _, err := a.Ready(); return err != nil })
	unlimited()
	until(t, "all stored again, at the same address", all)
	if err := compare(contents(t, js), tree.wants()); err != nil {
		t.Error(err)
	}
}
