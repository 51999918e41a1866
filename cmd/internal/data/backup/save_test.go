package backup

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/disk"
)

// serving answers with a state in parts of 1000 bytes. Before each part it calls look.
func serving(t *testing.T, state []byte, look func(part int) error) Server {
	var sent bytes.Buffer
	w, err := disk.CompressSnapshot(&sent)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(state); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	part := 0
	return func(_ context.Context, r core.BackupRequest) (reply core.BackupReply, err error) {
		switch r.Do {
		case "begin":
			reply = core.BackupReply{ID: 5, Node: "n1", Index: 7, Term: 2, Zxid: 9, Estimate: 100}
		case "read":
			if err := look(part); err != nil {
				return reply, err
			}
			part++
			reply.Data, reply.End = bytes.Clone(sent.Next(1000)), sent.Len() == 0
		}
		return reply, nil
	}
}

func noise(length int) []byte {
	b := make([]byte, length)
	rand.Read(b)
	return b
}

// While a backup is written, and after it has failed, no file has its name. So a process that is killed leaves none.
func TestFileAppearsWhenComplete(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "b.grove")
	files := func() (names []string) {
		found, err := os.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range found {
			names = append(names, f.Name())
		}
		return names
	}
	broken := errors.New("broken")
	look := func(breaks int) func(int) error {
		return func(part int) error {
			for _, f := range files() {
				if !strings.HasSuffix(f, ".partial") {
					t.Errorf("part %d: there is the file %s", part, f)
				}
			}
			if part == breaks {
				return broken
			}
			return nil
		}
	}
	state := noise(50_000)
	if _, err := Save(t.Context(), serving(t, state, look(20)), offline.Target{Name: name}, "", nil); !errors.Is(err, ErrServer) || !errors.Is(err, broken) {
		t.Errorf("a broken connection: %v", err)
	}
	if left := files(); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
	var done, total int64
	saved, err := Save(t.Context(), serving(t, state, look(-1)), offline.Target{Name: name}, "r", func(d, t int64) { done, total = d, t })
	if err != nil || saved.Index != 7 || saved.Zxid != 9 || saved.Release != "r" || done != 50_000 || total < done {
		t.Errorf("%+v, %v, %d of %d", saved, err, done, total)
	}
	if left := files(); len(left) != 1 || left[0] != "b.grove" {
		t.Errorf("there is %v", left)
	}
}
