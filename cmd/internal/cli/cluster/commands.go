package cluster

import (
	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// Commands returns the commands status, member, doctor, top and ready.
func Commands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{statusCommand(env), memberCommand(env), doctorCommand(env), topCommand(env), readyCommand(env)}
}
