//go:build slow && unix

package nats

import (
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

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
