package disk

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// A file that a follower or a backup may still read keeps its content.
func TestOnlyUnreachableFilesShrink(t *testing.T) {
	for what, want := range map[string]int{"deleted": 2, "kept": 0, "linked": 0, "open": 0} {
		name := filepath.Join(t.TempDir(), "file")
		err := errors.Join(os.WriteFile(name, nil, 0o600), os.Truncate(name, 3*shrinkStep))
		held := holdLarge(name)
		switch what {
		case "linked":
			err = errors.Join(err, os.Link(name, name+".backup"))
		case "open":
			reader, failed := os.Open(name)
			err = errors.Join(err, failed)
			t.Cleanup(func() { _ = reader.Close() })
		}
		if what != "kept" {
			err = errors.Join(err, os.Remove(name))
		}
		if got := release(held); err != nil || got != want {
			t.Errorf("%s: %d steps, want %d; %v", what, got, want, err)
		}
	}
}
