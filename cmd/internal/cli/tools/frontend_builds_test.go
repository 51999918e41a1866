package tools

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/core"
)

func TestListNamesDifferentBuilds(t *testing.T) {
	var members []core.MemberFrontends
	if err := json.Unmarshal([]byte(`[
		{"member": "n1", "frontends": [{"name": "web", "build": "aa"}]},
		{"member": "n2", "frontends": [{"name": "web", "build": "bb"}]},
		{"member": "n3", "frontends": [{"name": "web"}]}]`), &members); err != nil {
		t.Fatal(err)
	}
	var note strings.Builder
	noteMixedBuilds(&cli.Output{Stderr: &note}, members)
	if want := "web: aa on n1; bb on n2\n"; !strings.HasSuffix(note.String(), want) {
		t.Errorf("got %q, want %q", &note, want)
	}
}
