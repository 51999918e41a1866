package store

import (
	"log/slog"
	"maps"
	"os"
	"strings"
	"testing"
)

// An operator turns encryption on, replaces the key, and turns encryption off.
func TestKeysChange(t *testing.T) {
	f := newFolder(t, "")
	check(t, os.WriteFile(f.file("msgs/1.blk.tmp"), body(1), 0o600)) // as after a kill
	for _, keys := range []Keys{{Current: "a"}, {Current: "b", Old: []string{"unused", "a"}}, {Old: []string{"b"}}} {
		check(t, f.store(keys).KeepSpares())
		before := f.files()
		if n := f.prepare(keys); n != 0 {
			t.Errorf("%v: %d files were damaged", keys, n)
		}
		for path, content := range f.files() {
			if content == before[path] && !strings.HasSuffix(path, "lock") {
				t.Errorf("%v: %s is as before", keys, path)
			}
			if keys.Current != "" && (strings.Contains(content, "value") || strings.Contains(content, "s.path")) {
				t.Errorf("%v: %s has clear text", keys, path)
			}
		}
		if !exists(f.file("msgs/index.db")) || exists(f.root()+oldSuffix) || exists(f.file("msgs/1.blk.tmp")) {
			t.Errorf("%v: the index is lost, or former files are left", keys)
		}
		if got := f.read(keys.Current); got != whole {
			t.Errorf("%v: the server finds %+v, want %+v", keys, got, whole)
		}
		before = f.files()
		if f.prepare(Keys{Current: keys.Current}); !maps.Equal(f.files(), before) {
			t.Errorf("%v: the next start has changed files", keys)
		}
	}
}

func TestWrongKeyChangesNothing(t *testing.T) {
	f := newFolder(t, "a")
	check(t, f.store(Keys{Current: "a"}).KeepSpares())
	before := f.files()
	for want, keys := range map[string]Keys{
		"is encrypted, and the server has no data key": {},
		"a key that the server does not have":          {Current: "b", Old: []string{"c"}},
	} {
		if err := f.store(keys).Prepare(slog.Default()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %q", keys, err, want)
		}
		if !maps.Equal(f.files(), before) {
			t.Errorf("%v: files have changed", keys)
		}
	}
}

// The process is killed after each step of a conversion.
func TestConversionIsInterrupted(t *testing.T) {
	keys, original := Keys{Current: "b", Old: []string{"a"}}, newFolder(t, "a")
	for done := 1; done <= 3; done++ {
		f := original.copy()
		steps := []func() error{
			func() error { return keys.copyAll(f.root(), f.root()+newSuffix) },
			func() error { return os.Rename(f.root(), f.root()+oldSuffix) },
			func() error { return os.Rename(f.root()+newSuffix, f.root()) },
		}
		for _, step := range steps[:done] {
			check(t, step())
		}
		f.prepare(keys)
		if got := f.read("b"); got != whole || exists(f.root()+oldSuffix) || exists(f.root()+newSuffix) {
			t.Errorf("after step %d the server finds %+v, want %+v and no other folder", done, got, whole)
		}
	}
}
