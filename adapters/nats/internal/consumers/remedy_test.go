package consumers

import (
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func TestRemedyAsksForARoleOnlyIfItIsMissing(t *testing.T) {
	stream := ownStream{sdk.LoginStream{Paths: []string{"/red"}, Lacks: []string{"/blue"}}, "ann"}
	for path, want := range map[string]string{
		"/blue":  "run: grove stream set ann /red /blue",
		"/green": "a space needs a role; run: grove stream set ann /red /green",
	} {
		if got := stream.remedyFor(path); got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}
