package recipes

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
)

// Commands returns the commands lock, elect, register, members and wait.
func Commands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{lockCommand(env), electCommand(env), registerCommand(env), membersCommand(env), waitCommand(env)}
}

// checkPath refuses a first argument that is not a valid path. A server would answer that the node does not exist, and the
// command would then wait for it or report an empty group.
func checkPath(cmd *cobra.Command, args []string) error {
	if err := sdk.ValidatePath(args[0]); err != nil {
		return fmt.Errorf("%s: %w", cmd.Name(), err)
	}
	return nil
}
