//go:build slow

package frontendkit

import (
	"go/parser"
	"go/token"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// A frontend in Go and its tests need go-plugin, gRPC and what those need, and nothing of the server.
func TestGoFrontendNeedsFewModules(t *testing.T) {
	args := []string{"list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}"}
	for _, file := range []string{"main.go", "frontend.go", "frontend_test.go"} {
		parsed, err := parser.ParseFile(token.NewFileSet(), "go/"+file+".tmpl", nil, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		for _, spec := range parsed.Imports {
			args = append(args, strings.Trim(spec.Path.Value, `"`))
		}
	}
	out, err := exec.Command("go", args...).Output()
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"github.com/fatih/color", "github.com/gofrs/flock", "github.com/golang/protobuf", "github.com/grove-coordination/grove",
		"github.com/hashicorp/go-hclog", "github.com/hashicorp/go-plugin", "github.com/hashicorp/yamux",
		"github.com/mattn/go-colorable", "github.com/mattn/go-isatty", "github.com/oklog/run",
		"golang.org/x/net", "golang.org/x/sys", "golang.org/x/text",
		"google.golang.org/genproto/googleapis/rpc", "google.golang.org/grpc", "google.golang.org/protobuf",
	}
	if got := slices.Compact(slices.Sorted(strings.FieldsSeq(string(out)))); !slices.Equal(got, want) {
		t.Errorf("the frontend needs\n%q, want\n%q", got, want)
	}
}
