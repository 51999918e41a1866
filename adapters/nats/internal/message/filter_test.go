package message

import "testing"

func TestParseFilter(t *testing.T) {
	for filter, want := range map[string]string{
		">": "/", "a.>": "/", "a.b.>": "/", "*.*.*.>": "/", "a.b.acl.%": "acl/", "a.b.created.x.*.z": "created/x", "a.b.*.x%2Ey.>": "/x.y",
		"a.b.snapshot.x": "/x", "a.b.gap": "", "a.b.*": "", "a.b.*.%long.*": "",
		"other.>": "none", "a.b": "none", "a.b.created": "none", "a.b.app.>": "none", "a.b.*./app": "none", "a.b.*.中文": "none",
	} {
		kind, root, ok := ParseFilter("a.b", filter)
		if got := kind.String() + root; ok != (want != "none") || ok && got != want {
			t.Errorf("%s gives %q and %v, want %q", filter, got, ok, want)
		}
	}
}
