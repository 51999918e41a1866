package nodes

import (
	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// Commands returns the commands that read and write nodes, and the hidden ones for users of zkCli.sh.
func Commands(env *cli.Env) []*cobra.Command {
	return append(checkPaths(
		createCommand(env), getCommand(env), setCommand(env), putCommand(env), deleteCommand(env), lsCommand(env), statCommand(env),
		getACLCommand(env), setACLCommand(env), editCommand(env), exportCommand(env), importCommand(env), withInto(env, watchCommand(env)),
		historyCommand(env), diffCommand(env), rollbackCommand(env), deleteAllCommand(env), multiCommand(env),
		findCommand(env), duCommand(env), copyCommand(env), moveCommand(env),
	), append(zkCliCommands(), syncCommand(env))...) // sync covers the whole tree, whatever its path
}
