package nodes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk/client"
)

// zkCliAdvice maps the commands of zkCli.sh that Grove does not have to what the user should type. All other commands have
// the same name and flags here.
var zkCliAdvice = map[string]string{
	"addWatch":             "type 'grove watch PATH', which prints each change of a node",
	"addauth":              "log in with 'grove login' or --user USER:PASSWORD; a digest login without an account takes --auth",
	"close":                noShellAdvice,
	"connect":              "give the flag --server HOST:PORT to each command, or set the variable GROVE_SERVER",
	"delquota":             quotaAdvice,
	"getAllChildrenNumber": "type 'grove du PATH', whose total counts the node too",
	"getEphemerals":        "type 'grove stat PATH', which prints the session that a node belongs to as ephemeralOwner",
	"listquota":            quotaAdvice,
	"printwatches":         noShellAdvice,
	"quit":                 noShellAdvice,
	"reconfig":             "type 'grove member', which adds, removes and lists the members of a cluster",
	"redo":                 noShellAdvice,
	"removewatches":        noShellAdvice,
	"setquota":             quotaAdvice,
}

const (
	noShellAdvice = "there is no shell: each command of grove opens a session and closes it"
	quotaAdvice   = "type 'grove quota', which sets, lists and deletes quotas"
)

// zkCliCommands returns a hidden command for each entry of zkCliAdvice. It fails with that advice.
func zkCliCommands() (commands []*cobra.Command) {
	for _, name := range slices.Sorted(maps.Keys(zkCliAdvice)) {
		commands = append(commands, &cobra.Command{
			Use: name, Hidden: true, DisableFlagParsing: true,
			RunE: func(*cobra.Command, []string) error {
				return fmt.Errorf("%s is a command of zkCli.sh: %s", name, zkCliAdvice[name])
			},
		})
	}
	return commands
}

// syncCommand returns the hidden command sync, with which a user can check that the cluster commits writes.
func syncCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "sync PATH", Hidden: true, Args: cli.RangeArgs(1, 1),
		Short: "Wait until the server has applied all writes that were committed before",
		RunE:  env.Action(func(ctx context.Context, c *client.Client, args []string) error { return c.Sync(ctx, args[0]) }),
	}
}

// deleteAllCommand returns deleteall, the name that zkCli.sh has for 'grove delete --recursive'.
func deleteAllCommand(env *cli.Env) *cobra.Command {
	cmd := deleteCommand(env)
	cmd.Use, cmd.Aliases, cmd.Hidden = "deleteall PATH", []string{"rmr"}, true
	cmd.Flags().IntP("batch", "b", 0, "ignored")
	_ = cmd.Flags().Set("recursive", "true") // cannot fail
	return cmd
}

// RewriteZkCliFlags replaces the flag -server of zkCli.sh with --server in the program's arguments.
func RewriteZkCliFlags(args []string) []string {
	end := slices.Index(args, "--")
	if end < 0 {
		end = len(args)
	}
	i := slices.Index(args[:end], "-server")
	if i < 0 {
		return args
	}
	return slices.Concat(args[:i], []string{"--server"}, args[i+1:])
}

// ExplainFlagError extends the error for the flag -w of zkCli.sh with the command to use instead.
func ExplainFlagError(cmd *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if ok && unknown.GetSpecifiedName() == "w" && slices.Contains([]string{"get", "ls", "stat"}, cmd.Name()) {
		return fmt.Errorf("%w; 'grove watch PATH' prints each change of a node", err)
	}
	return err
}
