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

// elsewhere are the commands of zkCli.sh that have another form here, and what to type for them. Those that are not in this
// list have the same name and flags.
var elsewhere = map[string]string{
	"addWatch":             "type 'grove watch PATH', which prints each change of a node",
	"addauth":              "give the flag --auth USER:PASSWORD to the command that needs the login",
	"close":                oneSession,
	"connect":              "give the flag --server HOST:PORT to each command, or set the variable GROVE_SERVER",
	"delquota":             quotaNodes,
	"getAllChildrenNumber": "type 'grove ls -R PATH | wc -l', which counts the node too",
	"getEphemerals":        "type 'grove stat PATH', which prints the session that a node belongs to as ephemeralOwner",
	"listquota":            quotaNodes,
	"printwatches":         oneSession,
	"quit":                 oneSession,
	"reconfig":             "type 'grove member', which adds, removes and lists the members of a cluster",
	"redo":                 oneSession,
	"removewatches":        oneSession,
	"setquota":             quotaNodes,
	"whoami":               "the server knows you by the flags --auth, --sasl and --tls-cert",
}

const (
	oneSession = "there is no shell: each command of grove opens a session and closes it"
	quotaNodes = "a quota is a node below /zookeeper/quota: see 'grove manual zookeeper'"
)

// zkCliCommands are the commands of zkCli.sh that do not work here. Each says in one line what to type.
func zkCliCommands() (commands []*cobra.Command) {
	for _, name := range slices.Sorted(maps.Keys(elsewhere)) {
		commands = append(commands, &cobra.Command{
			Use: name, Hidden: true, DisableFlagParsing: true,
			RunE: func(*cobra.Command, []string) error {
				return fmt.Errorf("%s is a command of zkCli.sh: %s", name, elsewhere[name])
			},
		})
	}
	return commands
}

// syncCommand is of use as proof that the cluster can commit.
func syncCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "sync PATH", Hidden: true, Args: cli.RangeArgs(1, 1),
		Short: "Wait until the server has applied all writes that were committed before",
		RunE:  env.Action(func(ctx context.Context, k *client.Client, args []string) error { return k.Sync(ctx, args[0]) }),
	}
}

// deleteAllCommand is another name of 'grove delete --recursive'.
func deleteAllCommand(env *cli.Env) *cobra.Command {
	cmd := deleteCommand(env)
	cmd.Use, cmd.Aliases, cmd.Hidden = "deleteall PATH", []string{"rmr"}, true
	cmd.Flags().IntP("batch", "b", 0, "ignored")
	_ = cmd.Flags().Set("recursive", "true") // which takes it
	return cmd
}

// RewriteZkCliFlags writes -server, as zkCli.sh has it, with two dashes.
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

// ExplainFlagError adds what to type to the error for a flag of zkCli.sh that a command does not have.
func ExplainFlagError(cmd *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if ok && unknown.GetSpecifiedName() == "w" && slices.Contains([]string{"get", "ls", "stat"}, cmd.Name()) {
		return fmt.Errorf("%w; 'grove watch PATH' prints each change of a node", err)
	}
	return err
}
