package disk

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A rescue is interrupted before each of its moves. No server opens the directory until the next rescue has completed it.
func TestInterruptedReplace(t *testing.T) {
	names := []string{"a", nodeName, "z"}
	fill := func(dir, text string) error {
		err := os.MkdirAll(dir, 0o700)
		for _, name := range names {
			err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		}
		return err
	}
	interrupted := errors.New("interrupted")
	for moves := range 2 * len(names) {
		dir, left := t.TempDir(), moves
		if err := fill(dir, "old"); err != nil {
			t.Fatal(err)
		}
		r := replacement{dir: dir, rename: func(from, to string) error {
			if left--; left < 0 {
				return interrupted
			}
			return os.Rename(from, to)
		}}
		if err := r.run(nil, func(dir string) error { return fill(dir, "new") }); !errors.Is(err, interrupted) {
			t.Fatalf("after %d moves: %v", moves, err)
		}
		if _, err := Open(Config{Dir: dir}); err == nil || !strings.Contains(err.Error(), "run 'grove backup rescue' again") {
			t.Fatalf("after %d moves a server gets %v", moves, err)
		}
		kept, err := Replace(dir, nil, func(string) error { return errors.New("the old data is incomplete") })
		if err = errors.Join(err, refuseUnfinished(dir)); err != nil {
			t.Fatalf("after %d moves: %v", moves, err)
		}
		for in, want := range map[string]string{dir: "new", kept: "old"} {
			for _, name := range names {
				if got, err := os.ReadFile(filepath.Join(in, name)); string(got) != want {
					t.Errorf("after %d moves %s in %s has %q, want %q: %v", moves, name, in, got, want, err)
				}
			}
		}
	}
}
