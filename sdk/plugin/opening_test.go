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
)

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
