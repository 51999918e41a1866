package main

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

func versionCommand(out *cli.Output) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of this binary",
		Args:  cli.RangeArgs(0, 0),
		RunE: func(*cobra.Command, []string) error {
			build := version()
			if out.JSON {
				return cli.Fail(out.PrintJSON(build))
			}
			_, err := fmt.Fprintf(out.Stdout, "grove %s %s %s/%s\n", build.Version, build.Go, runtime.GOOS, runtime.GOARCH)
			return cli.Fail(err)
		},
	}
}

// rewriteVersionFlag replaces --version with the command version if the arguments name no command. The root cannot have
// such a flag, because it would hide that of a command, as in 'grove --version 3 set /app x'.
func rewriteVersionFlag(root *cobra.Command, args []string) []string {
	i := slices.Index(args, "--version")
	if i < 0 {
		return args
	}
	others := slices.Delete(slices.Clone(args), i, i+1)
	if cmd, _, err := root.Find(others); err != nil || cmd != root {
		return args
	}
	return append([]string{"version"}, others...)
}

// build is what a binary knows of its making.
type build struct {
	Version  string `json:"version"`
	Revision string `json:"revision,omitempty"`
	Go       string `json:"go"`

	built time.Time // of the revision
}

// version reads it from what the Go toolchain left in the binary.
func version() build {
	b := build{Version: "(devel)", Go: runtime.Version()}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return b
	}
	if info.Main.Version != "" {
		b.Version = info.Main.Version
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.time":
			b.built, _ = time.Parse(time.RFC3339, s.Value) // or not known
		}
	}
	return b
}
