package clitest

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// Run runs one of commands, and returns its standard output and its error. The command has the shared flags, but ignores
// environment variables and the user's profile.
func Run(ctx context.Context, commands func(*cli.Env) []*cobra.Command, stderr io.Writer, args ...string) (string, error) {
	var stdout bytes.Buffer
	env := cli.NewEnv(strings.NewReader(""), &stdout, stderr)
	root := &cobra.Command{Use: "grove", SilenceErrors: true, SilenceUsage: true}
	env.AddFlags(root.PersistentFlags())
	root.AddCommand(commands(env)...)
	root.SetArgs(args)
	err := root.ExecuteContext(ctx)
	return stdout.String(), err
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
