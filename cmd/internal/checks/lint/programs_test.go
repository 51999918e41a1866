package lint

import (
	"os/exec"
	"strings"
	"testing"
)

// `go install ./cmd/...` installs every main package below cmd, under the name of its folder.
func TestGroveIsTheOnlyProgramInCmd(t *testing.T) {
	list := exec.CommandContext(t.Context(), "go", "list", "-f", `{{if eq .Name "main"}}{{.ImportPath}}{{end}}`, "./cmd/...")
	list.Dir, list.Stderr = root(t), t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.TrimSpace(string(out)); got != modulePath+"/cmd/grove" {
		t.Errorf("go install ./cmd/... must install only grove, and installs:\n%s", got)
	}
}
