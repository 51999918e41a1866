package tools

import (
	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// Commands returns the commands bench, soak, trace and frontend.
func Commands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{benchCommand(env), soakCommand(env.Out), traceCommand(env), frontendCommand(env)}
}
