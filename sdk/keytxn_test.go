package sdk

import "testing"

func TestPrefixOfASpan(t *testing.T) {
	for span, want := range map[KeySpan]string{
		KeyPrefix("/a/"): "/a/", KeyPrefix("/a\xff"): "/a", {"/a/x", "/a0"}: "/a/", {"/a/x", "/a/z"}: "/a/", {"/a", "/a/x"}: "/a",
		{"/a/x", "/a0x"}: "/a", {"/a/x", "/a1"}: "/a", {"/a/x", noEnd}: "", {"/a/x", ""}: "/a/x",
	} {
		if got := span.Prefix(); got != want {
			t.Errorf("%q has the prefix %q, want %q", span, got, want)
		}
	}
}
