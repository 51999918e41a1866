package nodes

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
)

// checkPaths lets each command whose first argument is PATH refuse an invalid path before it connects. A server would
// answer most requests for such a path only with "node does not exist". It returns the commands.
func checkPaths(commands ...*cobra.Command) []*cobra.Command {
	for _, cmd := range commands {
		checkPaths(cmd.Commands()...)
		if _, arguments, _ := strings.Cut(cmd.Use, " "); !strings.HasPrefix(arguments, "PATH") {
			continue
		}
		run := cmd.RunE
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 { // a flag has replaced the arguments
				return run(cmd, args)
			}
			sequential, _ := cmd.Flags().GetBool("sequential") // false for a command without the flag
			if err := validatePath(args[0], sequential); err != nil {
				name := strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
				return cli.Fail(fmt.Errorf("%s: %w: %w", name, err, sdk.CodeBadArguments))
			}
			return run(cmd, args)
		}
	}
	return commands
}

// validatePath returns why a path is invalid, or nil. The path of a sequential node may end with a slash, because the
// server appends a number.
func validatePath(path string, sequential bool) error {
	switch {
	case !sequential:
		return sdk.ValidatePath(path)
	case sdk.ValidatePath(path+"0") == nil:
		return nil
	}
	return cmp.Or(sdk.ValidatePath(strings.TrimSuffix(path, "/")), sdk.ValidatePath(path))
}
