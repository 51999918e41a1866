package kv

import (
	"strings"
	"testing"
)

func TestKeyOf(t *testing.T) {
	for _, test := range []struct{ root, path, key string }{
		{"/", "/a", "a"}, {"/", "/a/b-c_d=E9", "a.b-c_d=E9"}, {"/app", "/app/x/y", "x.y"},
		{"/", "/a.b", "a/2Eb"}, {"/", "/a b%", "a/20b/25"}, {"/", "/ä", "/C3/A4"}, {"/", "/a/*", "a./2A"}, {"/", "/_kv/_kv", "/5Fkv._kv"},
		{"/app", "/app/_kvx", "/5Fkvx"}, {"/", "/" + strings.Repeat(":", 667), ""},
		{"/", "/", ""}, {"/app", "/app", ""},
	} {
		if key, ok := keyOf(test.root, test.path); key != test.key || ok != (test.key != "") {
			t.Errorf("%s below %s is %q, %t", test.path, test.root, key, ok)
		}
		if path, ok := pathOf(test.root, test.key); ok != (test.key != "") || ok && path != test.path {
			t.Errorf("the key %q below %s has the path %q, %t", test.key, test.root, path, ok)
		}
	}
}

// FuzzKeyOf: two nodes never have the same key.
func FuzzKeyOf(f *testing.F) {
	f.Add("/a/b", "/a.b")
	f.Add("/a/", "/a")
	f.Fuzz(func(t *testing.T, a, b string) {
		one, ok := keyOf("/", "/"+a)
		other, both := keyOf("/", "/"+b)
		if ok && both && one == other && a != b && a != "/"+b && b != "/"+a {
			t.Errorf("%q and %q are both %q", a, b, one)
		}
	})
}
