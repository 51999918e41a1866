// Package login has the commands login, logout, whoami and profile. Package profile describes the files that they keep.
//
// A login takes four steps, and sends no secret before the third: it finds the server, decides whether to trust it, gets a
// token for the password, and saves a profile.
package login

import (
	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// Commands returns the commands of this package.
func Commands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{loginCommand(env), logoutCommand(env), whoamiCommand(env), profileCommand(env.Out)}
}
