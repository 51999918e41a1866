package usercache

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyAPrivateFolderIsUsed(t *testing.T) {
	for name, c := range map[string]struct {
		change func(home, folder string) error
		usable bool
	}{
		"as created":         {func(_, _ string) error { return nil }, true},
		"below a sticky one": {func(home, _ string) error { return os.Chmod(home, 0o777|os.ModeSticky) }, true},
		"below an open one":  {func(home, _ string) error { return os.Chmod(home, 0o777) }, false},
		"in that of a group": {func(_, folder string) error { return os.Chmod(filepath.Dir(folder), 0o770) }, false},
		"readable":           {func(_, folder string) error { return os.Chmod(folder, 0o755) }, false},
		"a link":             {func(home, folder string) error { return errors.Join(os.Remove(folder), os.Symlink(home, folder)) }, false},
		"without a home":     {func(home, _ string) error { return os.RemoveAll(home) }, false},
	} {
		home := t.TempDir()
		t.Setenv("XDG_CACHE_HOME", filepath.Join(home, "cache"))
		if err := os.Chmod(home, 0o700); err != nil {
			t.Fatal(err)
		}
		folder, err := Folder("modules")
		if err != nil {
			t.Fatal(err)
		}
		if err := c.change(home, folder); err != nil {
			t.Fatal(err)
		}
		again, err := Folder("modules")
		if (err == nil) != c.usable || (again == folder) != c.usable {
			t.Errorf("%s: %q, %v", name, again, err)
		}
	}
}
