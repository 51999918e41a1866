package main

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/server/reloadsocket"
)

// reloadCommand returns the command for ExecReload in the unit of systemd. The help omits it, because it works only there.
func reloadCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "reload [PID]",
		Short:  "Make the server of a unit of systemd reload, and wait for the outcome",
		Hidden: true,
		Args:   cli.RangeArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 || reloadsocket.Path(0) == "" {
				return errors.New("'grove reload PID' is for a unit with a RuntimeDirectory: run 'systemctl reload grove', or send the server SIGHUP")
			}
			pid, err := strconv.Atoi(args[0])
			if err != nil {
				return fmt.Errorf("%q is not a process id", args[0])
			}
			return cli.Fail(reloadsocket.Ask(cmd.Context(), reloadsocket.Path(pid)))
		},
	}
}
