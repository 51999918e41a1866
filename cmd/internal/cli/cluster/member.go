package cluster

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/core/state/roster"
	"github.com/grove-coordination/grove/sdk"
)

// membersPath names the node that lists the members of the cluster.
const membersPath = "/zookeeper/config"

func memberCommand(env *cli.Env) *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use:   "member",
		Short: "List, add, promote, remove and upgrade the members of a cluster",
		Long: "List, add, promote and remove the members of a cluster. Only an administrator, or an account with the\n" +
			"right members, can change them.\n\n" +
			"To add a server, start it with the peer address (listen.peer) of any member:\n" +
			"  grove serve --node.id ID --listen.peer OWN_HOST:PORT --cluster.join HOST:PORT\n" +
			"The server copies the data and then becomes a voting member by itself, or with --cluster.observer an observer.\n\n" +
			"To move a member to another address, stop it, and start it there with its data directory, its ID and\n" +
			"--cluster.join. 'grove manual cluster' shows all steps.",
	}, memberListCommand(env), memberAddCommand(env), memberPromoteCommand(env), memberRemoveCommand(env), memberUpgradeCommand(env),
		memberMoveLeaderCommand(env))
}

func memberAddCommand(env *cli.Env) *cobra.Command {
	var observer bool
	cmd := &cobra.Command{
		Use: "add ID HOST[:PORT]", Short: "Add a member by its peer address (listen.peer)", Args: cli.RangeArgs(2, 2),
		Long: "Add a server by its peer address (listen.peer). The server must run with --cluster.join; without it, it is a cluster\n" +
			"of its own. The command waits until a voter has copied the data, and does not wait for an observer, which may\n" +
			"start later. A server with --cluster.join also adds itself, so you seldom need this command.",
		PreRunE: func(_ *cobra.Command, args []string) error {
			args[1] = parse.WithPorts(args[1], parse.PeerPort)
			return checkNewMember(args[0], args[1])
		},
		RunE: reconfigAction(env, func(known *roster.Roster, args []string) (memberChange, error) {
			role := ":participant"
			if observer {
				role = ":observer"
			}
			if m, ok := findMember(known, args[0]); ok {
				return memberChange{}, fmt.Errorf("%s is already a member, at %s", m.ID, m.Addr)
			}
			joining := sdk.Reshape{Joining: "server." + args[0] + "=" + args[1] + role}
			return checkChange(known, memberChange{Reshape: joining, id: args[0], addr: args[1], observer: observer})
		}),
	}
	cmd.Flags().BoolVar(&observer, "observer", false, "add the server as an observer, which has no vote")
	return cmd
}

func memberPromoteCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		ValidArgsFunction: cli.CompleteEach(env.CompleteMembers()),

		Use: "promote ID", Short: "Make an observer a voting member, and wait until it has the data", Args: cli.RangeArgs(1, 1),
		RunE: reconfigAction(env, func(known *roster.Roster, args []string) (memberChange, error) { return planPromotion(known, args[0]) }),
	}
}

// planPromotion returns the change that gives a member its vote. A server that has just joined gets its vote and announces
// its address by itself, which changes the members. That is no failure, so the command then plans again.
func planPromotion(known *roster.Roster, id string) (memberChange, error) {
	m, ok := findMember(known, id)
	if !ok {
		return memberChange{}, fmt.Errorf("%s is not a member: 'grove member list' shows the members", id)
	}
	joining := sdk.Reshape{Joining: "server." + m.ID + "=" + m.Addr + ":participant"}
	return checkChange(known, memberChange{Reshape: joining, id: m.ID, addr: m.Addr, replan: true})
}

func memberRemoveCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		ValidArgsFunction: cli.CompleteEach(env.CompleteMembers()),

		Use: "remove ID", Short: "Remove a member from the cluster", Args: cli.RangeArgs(1, 1),
		Long: "Remove a member from the cluster. Its server keeps running, but serves no clients; its log and /readyz say that\n" +
			"it is not a member. To add it again, restart it with --cluster.join, and only itself in cluster.members.",
		RunE: reconfigAction(env, func(known *roster.Roster, args []string) (memberChange, error) {
			if _, ok := findMember(known, args[0]); !ok {
				return memberChange{}, fmt.Errorf("%s is not a member: 'grove member list' shows the members", args[0])
			}
			return checkChange(known, memberChange{Reshape: sdk.Reshape{Leaving: args[0]}})
		}),
	}
}
