package service

import (
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// FuzzParseRequest: what is taken names a node and has one data at most.
func FuzzParseRequest(f *testing.F) {
	for _, body := range []string{`{"path":"/a"}`, `{"path":"/a","data":"x","version":3,"create":true}`, `{"path":"/a","data_base64":"/w=="}`, "", "{"} {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		q, err := parseRequest(body)
		if err == nil && (sdk.ValidatePath(q.Path) != nil || q.Data != nil && q.Base64 != nil) {
			t.Errorf("%q is taken as %+v", body, q)
		}
	})
}

func TestTheScopeOfAWriteCoversItsPaths(t *testing.T) {
	for body, want := range map[string]string{
		`{"data":"x","path":"/a/b"}`: "/a/b", `{"path":"a"}`: "", `{`: "",
		`{"ops":[{"path":"/a/b/c"},{"path":"/a/b"}]}`: "/a/b", `{"ops":[{"path":"/a/b"},{"path":"/a/bc"}]}`: "/a",
		`{"ops":[{"path":"/a"},{"path":"/b"}]}`:          "/",
		`{"ops":[{"path":"/a/q/","mode":"sequential"}]}`: "/a/q", `{"ops":[{"path":"/a/q/n-","mode":"ttl_sequential"}]}`: "/a/q",
		`{"ops":[{"op":"put","path":"/a/b/c"}]}`: "/a", `{"ops":[{"op":"set","path":"/a/b/c","create":true}]}`: "/a",
		`{"path":"/a/b/c","create":true}`: "/a/b/c",
	} {
		if got := scopeOf([]byte(body)); got != want {
			t.Errorf("%s: %q, want %q", body, got, want)
		}
	}
}
