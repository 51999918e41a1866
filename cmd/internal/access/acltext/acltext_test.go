package acltext

import (
	"runtime"
	"slices"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	acl, err := Parse("x509:CN=a,O=b:r,digest:u:hash:cd,auth::")
	if want := []string{"x509:CN=a,O=b:r", "digest:u:hash:cd", "auth::"}; err != nil || !slices.Equal(Format(acl), want) {
		t.Errorf("got %v, %v", acl, err)
	}
	for _, start := range []string{"x:", ":"} {
		for _, part := range []string{"a,", "a:z,", "\n:r,"} {
			typed := start + strings.Repeat(part, 5000)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := Parse(typed)
			runtime.ReadMemStats(&after)
			if used := after.TotalAlloc - before.TotalAlloc; err == nil || used > 200*uint64(len(typed)) {
				t.Errorf("%q: %d bytes are allocated for a text of %d", start+part, used, len(typed))
			}
		}
	}
}
