package tools

import (
	"errors"
	"fmt"
	"path/filepath"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/tools/frontendkit"
)

func frontendNewCommand(out *cli.Output) *cobra.Command {
	var language, source string
	cmd := &cobra.Command{
		Use:   "new NAME",
		Short: "Create a frontend project, with tests and a README",
		Args:  cli.RangeArgs(1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			files, err := frontendkit.New(".", args[0], language, frontendkit.Grove{Version: releaseVersion(), Source: source})
			switch {
			case errors.Is(err, frontendkit.ErrName), errors.Is(err, frontendkit.ErrLanguage):
				return fmt.Errorf("frontend new: %w", err)
			case err != nil:
				return cli.Fail(fmt.Errorf("frontend new %s: %w", args[0], err))
			}
			return cli.Fail(out.Print(args[0]+string(filepath.Separator), struct {
				Folder string   `json:"folder"`
				Files  []string `json:"files"`
			}{args[0], files}))
		},
	}
	cmd.Flags().StringVar(&language, "lang", "go", "programming language: "+strings.Join(frontendkit.Languages, ", "))
	cmd.Flags().StringVar(&source, "grove", "", "`DIR` with your clone of Grove, for a frontend in Go")
	return cmd
}

// releaseVersion returns the module version of this program, or "" if it was not built from a clean, versioned source.
func releaseVersion() string {
	info, ok := debug.ReadBuildInfo()
	if !ok || !strings.HasPrefix(info.Main.Version, "v") || strings.Contains(info.Main.Version, "+dirty") {
		return ""
	}
	return info.Main.Version
}
