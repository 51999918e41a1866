//go:build slow && linux

package plugin

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gofrs/flock"
)

// wrapper is a script that starts two children before the frontend. Each holds a lock in place of a port. One stays in
// the process group without an environment, and one leaves the group. Both ignore SIGTERM and keep the output open.
type wrapper struct {
	Command
	dir string
}

func newWrapper(t *testing.T, lastLine string) wrapper {
	w := wrapper{command(t, "plugin", settings{}), t.TempDir()}
	w.Path, w.Args = "bash", []string{"-c", `cd "$1"; trap '' TERM
		{ flock -n 9 || exit 9; env -i sleep 300 & } 9>stays
		{ flock -n 9 || exit 9; set -m; sleep 300 & set +m; } 9>leaves
		` + lastLine, w.Path, w.dir}
	return w
}

// runs reports whether a child still holds its lock.
func (w wrapper) runs(t *testing.T, child string) bool {
	t.Helper()
	lock := flock.New(filepath.Join(w.dir, child), flock.SetFlag(os.O_RDWR))
	defer lock.Close() // which unlocks first, so a fork of a parallel test keeps no lock
	free, err := lock.TryLock()
	if err != nil {
		t.Fatal(err)
	}
	return !free
}

func (w wrapper) expect(t *testing.T, running bool) {
	t.Helper()
	for _, child := range []string{"stays", "leaves"} {
		if w.runs(t, child) != running {
			t.Fatalf("the child that %s: running is %v", child, !running)
		}
	}
}

func (w wrapper) awaitEnd(t *testing.T, child string) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); w.runs(t, child); <-time.After(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("the child that %s still runs", child)
		}
	}
}

// serve starts the frontend. end stops or kills it, and waits for Serve.
func (w wrapper) serve(t *testing.T) (end func(kill bool)) {
	client := New(w.Command)
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- client.Serve(ctx, &fakeCore{}) }()
	untilReady(t, client)
	return func(kill bool) {
		defer stop()
		if pid := client.Usage().PID; kill && pid > 0 {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		} else {
			stop()
		}
		if err := <-served; (err != nil) != kill {
			t.Errorf("Serve returned %v", err)
		}
	}
}

func TestChildrenEndWithTheFrontend(t *testing.T) {
	for name, test := range map[string]struct {
		line string
		kill bool
	}{
		"stop":               {`exec "$0" plugin`, false},
		"kill":               {`exec "$0" plugin`, true},
		"kill of the script": {`"$0" plugin; exit`, true},
		"in the background":  {`"$0" plugin &`, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, neighbour := newWrapper(t, test.line), newWrapper(t, `exec "$0" plugin`)
			end := w.serve(t)
			defer neighbour.serve(t)(false)
			w.expect(t, true)
			end(test.kill)
			w.expect(t, false)
			neighbour.expect(t, true)
		})
	}
}

func TestChildrenEndAfterAFailureWhoseErrorIsQuoted(t *testing.T) {
	for name, test := range map[string]struct{ line, settings, end string }{
		"script":    {`echo no port >&2; exit 3`, `{}`, `(exit status 3); its last message on standard error: "no port"`},
		"Configure": {`exec "$0" plugin`, `{"panic":"Configure"}`, `(exit status 2); its error: "panic: no port"`},
		"Serve":     {`"$0" plugin; exit`, `{"panic":"Serve"}`, `; its error: "panic: no port"`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWrapper(t, test.line)
			w.Settings = []byte(test.settings)
			err := New(w.Command).Serve(t.Context(), &fakeCore{})
			if err == nil || !strings.HasSuffix(err.Error(), test.end) {
				t.Errorf("%v, want the end %s", err, test.end)
			}
			w.expect(t, false)
		})
	}
}

func TestChildrenEndWithAKilledServer(t *testing.T) {
	w := newWrapper(t, `until [ -s "$TMPDIR/`+groupName+`" ]; do sleep 0.01; done; kill -9 $PPID; wait`)
	out, err := exec.Command(os.Args[0], append([]string{"host of script"}, w.Args...)...).CombinedOutput()
	if err == nil || err.Error() != "signal: killed" {
		t.Fatalf("the server ended with %v: %s", err, out)
	}
	w.awaitEnd(t, "stays")
	err = New(command(t, "plugin", settings{})).CheckSettings(t.Context()) // as the next server does
	if err != nil {
		t.Fatal(err)
	}
	w.awaitEnd(t, "leaves")
}
