//go:build unix

package plugin

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk/plugin/internal/errorline"
)

func TestFailedStartQuotesStandardError(t *testing.T) {
	t.Parallel()
	const traceback = "Traceback (most recent call last):\n  File \"/x/a.py\", line 9, in <module>\n    f()\n" +
		"  File \"/x/a.py\", line 3, in f\n    import grpc\nModuleNotFoundError: No module named 'grpc'\n"
	for name, test := range map[string]struct{ printed, end string }{
		"traceback":       {traceback, `: "ModuleNotFoundError: No module named 'grpc' (/x/a.py, line 3, in f)"`},
		"after traceback": {traceback + "bye\n\n", `: "bye"`},
		"no newline":      {"one\ncan't open file 'a.py'", `: "can't open file 'a.py'"`},
		"log record":      {`{"@level":"error","@message":"no port"}`, `: "no port"`},
		"record's error":  {`{"@message":"cannot listen","error":"no port"}`, `: "cannot listen: no port"`},
		"escape":          {"\x1b[2J", `: "\x1b[2J"`},
		"too long":        {"one\n" + strings.Repeat("x", errorline.MaxLine+1), "(exit status 1)"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			args := []string{"-c", `printf %s "$0" >&2; exit 1`, test.printed}
			err := New(Command{Name: "lines", Path: "/bin/sh", Args: args, Log: quiet}).CheckSettings(t.Context())
			if err == nil || !strings.HasSuffix(err.Error(), test.end) {
				t.Errorf("%v, want the end %s", err, test.end)
			}
		})
	}
}

func TestCommandWithArgumentsPointsToArgs(t *testing.T) {
	t.Parallel()
	for path, want := range map[string]bool{"/x/python /x/cnt.py": true, "python3 cnt.py": true, "/x/python": false} {
		client := New(Command{Name: "lines", Path: path, Log: quiet})
		for _, err := range []error{client.CheckFile(), client.CheckSettings(t.Context())} {
			if err == nil || strings.Contains(err.Error(), "arguments into args") != want {
				t.Errorf("%s: %v", path, err)
			}
		}
	}
}

func TestNoiseAfterTheHandshakeIsLogged(t *testing.T) {
	said := &syncBuffer{}
	log := slog.New(slog.NewTextHandler(said, nil))
	o := newOpening(io.NopCloser(strings.NewReader("1|1|unix|/x|grpc|\nnoise "+strings.Repeat("n", 2*maxOpening)+"\nmore")),
		&lineLog{log: log, stream: "stdout"})
	first, err := io.ReadAll(o)
	if err != nil || string(first) != "1|1|unix|/x|grpc|\n" || o.fault() != "" {
		t.Errorf("first line %q, %v, fault %q", first, err, o.fault())
	}
	if !strings.Contains(said.String(), "noise nnn") {
		t.Errorf("log: %.200s", said)
	}
}

// On a real clock, a slow machine would log the long line in two parts.
func TestHandshakeIsFoundAmidNoise(t *testing.T) { synctest.Test(t, findHandshakeAmidNoise) }

func findHandshakeAmidNoise(t *testing.T) {
	const line = "1|1|unix|/x|grpc|\n"
	for _, before := range []string{"", "\n", "a|b|c|d|e\r\n", "step 1", strings.Repeat("n", maxOpening-3)} {
		text := before + line + "after"
		for _, in := range []io.Reader{strings.NewReader(text), iotest.OneByteReader(strings.NewReader(text))} {
			said := &syncBuffer{}
			o := newOpening(io.NopCloser(in), &lineLog{log: slog.New(slog.NewTextHandler(said, nil))})
			got, err := io.ReadAll(o)
			if log := said.String(); err != nil || string(got) != line ||
				!strings.Contains(log, strings.TrimSpace(before)) || !strings.Contains(log, "msg=after") || strings.Contains(log, "grpc") {
				t.Errorf("after %.20q: handshake %q, %v, log %.200s", before, got, err, log)
			}
		}
	}
}

// A frontend prints a dot for each step of its start, and never ends the line.
func TestUnfinishedLineIsLoggedWithinASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		said := &syncBuffer{}
		out, frontend := io.Pipe()
		defer frontend.Close()
		go io.Copy(io.Discard, newOpening(out, &lineLog{log: slog.New(slog.NewTextHandler(said, nil))}))
		for _, text := range []string{"loading", ".", ".", "1|1|unix|/x|grpc|\nserving", ".", "."} {
			_, _ = io.WriteString(frontend, text)
			<-time.After(300 * time.Millisecond)
			if synctest.Wait(); strings.HasPrefix(text, "1|") && !strings.Contains(said.String(), "msg=loading. ") {
				t.Errorf("before the handshake: %s", said)
			}
		}
		if !strings.Contains(said.String(), "msg=serving. ") {
			t.Errorf("after the handshake: %s", said)
		}
	})
}

// TestSweepRemovesWhatIsDeadAndOwn makes folders as hosts leave them, and looks which are left.
func TestSweepRemovesWhatIsDeadAndOwn(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	if len(os.TempDir()) > maxBase() {
		dir, err := os.MkdirTemp("/tmp", "sweep-")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = os.RemoveAll(dir) })
		t.Setenv("TMPDIR", dir)
	}
	base := folderBase()
	mkdir := func(name string, files ...string) string {
		path := filepath.Join(base, name)
		if err := os.Mkdir(path, 0o700); err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			if err := os.WriteFile(filepath.Join(path, file), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		return path
	}
	elsewhere := mkdir("elsewhere", markName, "precious")
	dead, unmarked, other := mkdir(folderPrefix+"dead", markName, "socket"), mkdir(folderPrefix+"new", "."+markName), mkdir("plugin-x", markName)
	link := filepath.Join(base, folderPrefix+"link")
	if err := os.Symlink(elsewhere, link); err != nil {
		t.Fatal(err)
	}
	stays := []string{elsewhere, filepath.Join(elsewhere, "precious"), unmarked, other, link}
	if os.Geteuid() == 0 {
		strangers := mkdir(folderPrefix+"stranger", markName)
		if err := os.Chown(strangers, 12345, 12345); err != nil {
			t.Fatal(err)
		}
		stays = append(stays, strangers)
	}
	first, err := newFolder("", quiet)
	if err != nil {
		t.Fatal(err)
	}
	second, err := newFolder("", quiet) // while the first is in use
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range append(stays, first.path, second.path) {
		if _, err := os.Lstat(path); err != nil {
			t.Errorf("is gone: %v", err)
		}
	}
	if _, err := os.Lstat(dead); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s is there: %v", dead, err)
	}
	for _, f := range []*folder{first, second} {
		if err := f.remove(); err != nil {
			t.Error(err)
		}
	}
}

// TestWithoutATemporaryFolder: a container may have no /tmp, and then the folder of the caller is used.
func TestWithoutATemporaryFolder(t *testing.T) {
	spare := t.TempDir()
	t.Chdir(spare)
	t.Setenv("TMPDIR", "/nowhere")
	if _, err := newFolder("", quiet); err == nil || !strings.Contains(err.Error(), "TMPDIR") {
		t.Errorf("without another folder: %v", err)
	}
	f, err := newFolder(spare, quiet)
	if err != nil {
		t.Fatal(err)
	}
	if len(f.path) > 48 || !filepath.IsLocal(f.path) {
		t.Errorf("the folder is %s", f.path)
	}
	if err := f.remove(); err != nil {
		t.Error(err)
	}
}
