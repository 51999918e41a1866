//go:build slow && unix

package plugin

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// Whatever a command does instead of shaking hands is said in one line that names it.
func TestWhatIsNoPluginIsSaid(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ script, want string }{
		"noise":    {"echo listening on port 80; sleep 60", `wrote "listening on port 80" to standard output before the handshake`},
		"silent":   {"exit 3", "log has what it printed (exit status 3)"},
		"status 0": {"exit 0", "ended before the handshake: a frontend must call plugin.Serve"},
		"error":    {"echo 'no port' >&2; exit 1", `ended before the handshake (exit status 1); its last message on standard error: "no port"`},
		"usage":    {"echo 'a tool' >&2", "ended before the handshake: a frontend must call plugin.Serve"},
		"version":  {"echo '1|9|unix|/tmp/x|grpc|'; sleep 60", `speaks version "9" of the protocol, this server speaks 1`},
		"netrpc":   {"echo '1|1|unix|/tmp/x|netrpc|'; sleep 60", `speaks "netrpc", not grpc`},
		"old form": {"echo '1|1|unix|/tmp/x'; sleep 60", "before the handshake"},
		"endless":  {"while :; do printf xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx; done", `wrote "xxxxxxxx`},
		"no one":   {"echo '1|1|unix|/does/not/exist|grpc|'; sleep 60", "/does/not/exist"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			err := New(Command{Name: "lines", Path: "/bin/sh", Args: []string{"-c", test.script}, Log: quiet}).Serve(t.Context(), &fakeCore{})
			if err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "\n") || len(err.Error()) > 300 {
				t.Errorf("%v, want %s", err, test.want)
			}
		})
	}
}

// A host that is killed leaves its plugin's folder, and the next one removes it.
func TestFolderOfAKilledHostIsSwept(t *testing.T) {
	dir, err := os.MkdirTemp("/tmp", "sweep-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	t.Setenv("TMPDIR", dir)
	address, next := reporter(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	host := exec.Command(self, "host", address)
	if err := host.Start(); err != nil {
		t.Fatal(err)
	}
	_, _, conn := next()
	if err := host.Process.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	_ = host.Wait()
	_, _ = conn.Read(make([]byte, 1)) // until the plugin has ended too
	left, err := filepath.Glob(filepath.Join(dir, folderPrefix+"*"))
	if err != nil || len(left) != 1 {
		t.Fatalf("left by the killed host: %v, %v", left, err)
	}
	var said bytes.Buffer
	sweep(dir, slog.New(slog.NewTextHandler(&said, nil)))
	if _, err := os.Lstat(left[0]); !errors.Is(err, os.ErrNotExist) || !strings.Contains(said.String(), left[0]) {
		t.Errorf("%v; log: %s", err, &said)
	}
}

// The path of the socket fits its limit, or the server takes another folder.
func TestPluginStartsWithATemporaryFolderOfAnyLength(t *testing.T) {
	dir, err := os.MkdirTemp("/tmp", "long-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	for length := 40; length <= 50; length++ {
		base := filepath.Join(dir, strings.Repeat("x", length-len(dir)-1))
		if err := os.Mkdir(base, 0o700); err != nil {
			t.Fatal(err)
		}
		t.Setenv("TMPDIR", base)
		r, err := launch(t.Context(), command(t, "plugin", settings{}), quiet)
		if err != nil {
			t.Fatalf("TMPDIR has %d bytes: %v", length, err)
		}
		r.stop()
	}
}
