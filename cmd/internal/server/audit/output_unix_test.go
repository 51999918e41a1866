//go:build unix

package audit

import (
	"bufio"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

// The log goes to a named pipe whose reader starts late. The log opens, drops what does not fit, and complains. Then the
// reader gets whole lines, which account for every write.
func TestPipeWithALateReader(t *testing.T) {
	name := filepath.Join(t.TempDir(), "audit.pipe")
	if err := syscall.Mkfifo(name, 0o600); err != nil {
		t.Fatal(err)
	}
	var complaints strings.Builder
	l, err := Open(name, slog.New(slog.NewTextHandler(&complaints, nil)))
	if err != nil {
		t.Fatal(err)
	}
	added := uint64(0)
	for write := (&core.Audited{Op: sdk.Op{Kind: sdk.OpDelete, Path: "/a"}}); l.State().Dropped < 3; added++ {
		l.Add(write)
	}
	if !strings.Contains(complaints.String(), "the audit log drops lines") {
		t.Errorf("the server's log has %q", complaints.String())
	}
	reader, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	var written, missing uint64
	for lines := bufio.NewScanner(reader); written+missing < added && lines.Scan(); {
		var line struct{ Missing uint64 }
		if err := json.Unmarshal(lines.Bytes(), &line); err != nil {
			t.Fatal(err)
		}
		if missing += line.Missing; line.Missing == 0 {
			written++
		}
	}
	if err := l.Close(); err != nil || missing != 3 || written != added-3 {
		t.Errorf("of %d writes %d have a line and %d are counted as missing: %v", added, written, missing, err)
	}
}

// Every write fails until the server stops. The state and the error of Close say what is lost.
func TestWritesKeepFailing(t *testing.T) {
	name := filepath.Join(t.TempDir(), "audit.log")
	synctest.Test(t, func(t *testing.T) {
		l := open1(t, name)
		readOnly, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		l.Switch(readOnly)
		l.Add(&core.Audited{Op: transaction})
		l.Add(&core.Audited{Op: transaction})
		time.Sleep(time.Minute)
		if s := l.State(); s.Dropped != 2 || s.Problem != syscall.EBADF.Error() {
			t.Errorf("the state is %+v", s)
		}
		if err := l.Close(); err == nil || !strings.Contains(err.Error(), "last 2 writes are lost") {
			t.Errorf("Close: %v", err)
		}
	})
}

// The file can be written again, and no client writes. The log notices it, and counts what it lacks.
func TestLogRecoversByItself(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "logs")
	name := filepath.Join(dir, "audit.log")
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			if err != nil {
				t.Fatal(err)
			}
		}
		must(os.Mkdir(dir, 0o700))
		l := open1(t, name)
		must(os.RemoveAll(dir))
		l.Add(&core.Audited{Op: transaction})
		synctest.Wait()
		must(os.Mkdir(dir, 0o700))
		time.Sleep(2 * retryPause)
		if text, _ := os.ReadFile(name); !strings.HasSuffix(string(text), `"missing":1}`+"\n") || l.State().Problem != "" {
			t.Errorf("the file has %q, and the state is %+v", text, l.State())
		}
		must(l.Close())
	})
}

// A reload fails when the disk hangs.
func TestOpenHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hang := make(chan struct{})
		defer close(hang)
		_, err := openWithin(openTimeout, "audit.log", func(string) (*os.File, error) { <-hang; return nil, os.ErrClosed })
		if err == nil || err.Error() != "open audit.log: no answer from its disk within 10s" {
			t.Error(err)
		}
	})
}

func TestFirstLines(t *testing.T) {
	for size, want := range map[int]string{1: "ab\n", 5: "ab\n", 6: "ab\ncd\n", 100: "ab\ncd\nef\n"} {
		if got := string(firstLines([]byte("ab\ncd\nef\n"), size)); got != want {
			t.Errorf("%d bytes: %q, want %q", size, got, want)
		}
	}
}
