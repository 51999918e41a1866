package clitest

import (
	"bytes"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// Run runs one of commands, and returns its standard output and its error. The command has the shared flags, but ignores
// environment variables and the user's profile.
func Run(ctx context.Context, commands func(*cli.Env) []*cobra.Command, stderr io.Writer, args ...string) (string, error) {
	return RunWithInput(ctx, commands, "", stderr, args...)
}

// RunWithInput is Run with a text on standard input.
func RunWithInput(ctx context.Context, commands func(*cli.Env) []*cobra.Command, stdin string, stderr io.Writer, args ...string) (string, error) {
	var stdout bytes.Buffer
	env := cli.NewEnv(strings.NewReader(stdin), &stdout, stderr)
	root := &cobra.Command{Use: "grove", SilenceErrors: true, SilenceUsage: true}
	env.AddFlags(root.PersistentFlags())
	root.AddCommand(commands(env)...)
	root.SetArgs(args)
	err := root.ExecuteContext(ctx)
	return stdout.String(), env.Conn.MarkUnknownOutcome(err)
}

// WriteFile writes the file name below dir, creates missing folders, and replaces each DIR in text with dir.
func WriteFile(t *testing.T, dir, name, text string) {
	t.Helper()
	name = filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(strings.ReplaceAll(text, "DIR", dir)), 0o600); err != nil {
		t.Fatal(err)
	}
}

// TempFile writes text unchanged to a temporary YAML file, and returns its name.
func TempFile(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "grove.yaml")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// BuildValidators compiles example validators with the plain toolchain, as their README says. It returns a folder with
// a file NAME.wasm for each.
func BuildValidators(t *testing.T, names ...string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for _, name := range names {
		build := exec.Command("go", "build", "-buildmode=c-shared", "-o", filepath.Join(dir, name+".wasm"),
			"github.com/grove-coordination/grove/examples/validators/"+name)
		build.Env = append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm")
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", name, err, out)
		}
	}
	return dir
}
