package data

import (
	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// Commands returns the commands backup, snapshot, log, migrate and config. They write version, that of the program, into
// backups.
func Commands(env *cli.Env, version string) []*cobra.Command {
	return []*cobra.Command{
		backupCommand(env, version), snapshotCommand(env), logCommand(env.Out), migrateCommand(env), configCommand(env.Out),
	}
}
