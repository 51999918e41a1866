package sdk

import (
	"strings"
	"testing"
)

const keysRoot KeyRoot = "/etcd"

var keyExamples = map[string]string{
	"/app/db": "/etcd/app/db", "foo/bar": "/etcd/%-/foo/bar", "/": "/etcd/%", "/routes/": "/etcd/routes/%", "//a": "/etcd/%/a",
	"/./..": "/etcd/%2E/%2E%2E", "/...": "/etcd/...", "/100%": "/etcd/100%25", "/%-/a": "/etcd/%25-/a", "/a b+c": "/etcd/a b+c",
	"/\x00\xff": "/etcd/%00%FF", "/é中😀": "/etcd/é中%F0%9F%98%80",
}

func TestKeysHaveReadablePaths(t *testing.T) {
	for key, want := range keyExamples {
		if path := keysRoot.Path(key); path != want {
			t.Errorf("%q has the path %q, want %q", key, path, want)
		}
	}
}

func TestOnlyTheExactEscapingIsAKey(t *testing.T) {
	for _, path := range []string{"/etcd", "/etcd2/a", "/etcd/%-", "/etcd/%41", "/etcd/%ff", "/etcd/a%", "/etcd/%2F", "/etcd/%-/%", "/etcd/%copy"} {
		if key, ok := keysRoot.Key(path); ok || key != "" {
			t.Errorf("%s has the key %q", path, key)
		}
	}
}

func FuzzKey(f *testing.F) {
	for key := range keyExamples {
		f.Add(key, 2)
	}
	f.Fuzz(func(t *testing.T, key string, cut int) {
		if key == "" {
			return
		}
		path := keysRoot.Path(key)
		if back, ok := keysRoot.Key(path); !ok || back != key || ValidatePath(path) != nil {
			t.Errorf("%q has the path %q, which has the key %q", key, path, back)
		}
		if prefix := key[:min(max(cut, 0), len(key))]; !strings.HasPrefix(path, keysRoot.Parent(prefix)+"/") {
			t.Errorf("%q is not below %q, the parent of the prefix %q", path, keysRoot.Parent(prefix), prefix)
		}
	})
}
