package data

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

func migrateCommand(env *cli.Env) *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use:   "migrate",
		Short: "Move a live ZooKeeper ensemble to this cluster",
		Long: "Move a live ZooKeeper ensemble to this cluster, which must be new and empty. Only an administrator, or an\n" +
			"account with the right members, can do it.\n\n" +
			"The cluster copies the data and the sessions of the ensemble, and then every transaction. When you stop the ensemble,\n" +
			"it takes over, and clients keep their sessions. 'grove manual migration' shows all steps.",
	}, migrateStartCommand(env), migrateStatusCommand(env), migrateFinishCommand(env), migrateCloseCommand(env))
}

func migrateStartCommand(env *cli.Env) *cobra.Command {
	var from string
	cmd := &cobra.Command{
		Use: "start --from HOST:PORT,...", Short: "Start replicating from a ZooKeeper ensemble", Args: cli.RangeArgs(0, 0),
		Long: "Follow a live ensemble. Until 'grove migrate finish', this cluster serves only clients that connect read-only. A second\n" +
			"call begins again from nothing, perhaps with another ensemble.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if from == "" {
				return errors.New("--from is missing: give the quorum ports of the ensemble, such as --from zk1:2888,zk2:2888,zk3:2888")
			}
			return runMigrationStep(cmd.Context(), env, core.MigrationRequest{Do: "start", From: parse.WithPorts(from, parse.PeerPort)})
		},
	}
	cmd.Flags().StringVar(&from, "from", "", "`HOST[:PORT]` of the quorum port (2888) of each server of the ensemble, with commas between them")
	return cmd
}

func migrateStatusCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Print the progress of the migration, and what does not carry over", Args: cli.RangeArgs(0, 0),
		Long: "Print how far the migration is, and what does not carry over. Local sessions of the ensemble are not in the list, because\n" +
			"only the server of their client knows them. They own no nodes, and their clients get new sessions.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runMigrationStep(cmd.Context(), env, core.MigrationRequest{Do: "status"})
		},
	}
}

func migrateFinishCommand(env *cli.Env) *cobra.Command {
	var force bool
	var wait time.Duration
	var stopped []string
	cmd := &cobra.Command{
		Use: "finish", Short: "Take over from the ensemble, and serve clients", Args: cli.RangeArgs(0, 0),
		Long: "Take over from the ensemble. The command refuses that while a server of the ensemble may still accept writes, and when\n" +
			"this cluster may lack its last writes. With --wait it waits until no server accepts writes.\n\n" +
			"A server that cannot be reached may still run. If you have stopped it before the leader, name its host with --stopped.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			request := core.MigrationRequest{Do: "finish", Force: force, Stopped: strings.Join(stopped, ",")}
			for end := time.Now().Add(wait); ; {
				err := runMigrationStep(cmd.Context(), env, request)
				if refused, ok := errors.AsType[*refusedError](err); !ok || refused.permanent || time.Now().After(end) {
					return err
				}
				if !sleep.For(cmd.Context(), migrationRetryPause) {
					return err
				}
			}
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "take over without any check: writes may be lost, and both systems may accept writes")
	cmd.Flags().StringSliceVar(&stopped, "stopped", nil, "`HOST`s that cannot be reached, and whose servers you have stopped, the leader last")
	cmd.Flags().DurationVar(&wait, "wait", 0, "try again for so long while the ensemble accepts writes")
	return cmd
}

func migrateCloseCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "close", Short: "End the migration, and give up the rollback to the ensemble", Args: cli.RangeArgs(0, 0),
		Long: "Give up the way back to the ensemble. Until then sessions have the passwords that ZooKeeper would give them, which\n" +
			"follow from their numbers. Afterwards each session gets a random one when its client next connects.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runMigrationStep(cmd.Context(), env, core.MigrationRequest{Do: "close"})
		},
	}
}

// migrationRetryPause sets the pause before the command repeats a migration request.
const migrationRetryPause = 100 * time.Millisecond

// refusedError reports why the cluster refused a step of the migration.
type refusedError struct {
	reason    string
	permanent bool // waiting does not help
}

func (e *refusedError) Error() string { return e.reason }

// runMigrationStep requests a step, and prints the state of the migration after it.
func runMigrationStep(ctx context.Context, env *cli.Env, request core.MigrationRequest) error {
	timeoutCtx, cancel := context.WithTimeout(ctx, env.Conn.Timeout)
	defer cancel()
	reply, err := requestStep(timeoutCtx, request, func(r core.MigrationRequest) (core.MigrationReply, error) {
		return sendMigrationRequest(timeoutCtx, env.Conn, r)
	})
	switch {
	case errors.Is(err, sdk.CodeNoAuth):
		return cli.Fail(fmt.Errorf("%w: only an administrator or a user with the permission 'members' can migrate: log in as one with --user or --token", err))
	case err != nil:
		return cli.Fail(err)
	case reply.Error != "":
		return cli.Fail(&refusedError{reply.Error, reply.Lacks})
	case env.Out.JSON:
		return cli.Fail(env.Out.PrintJSON(reply))
	}
	_, err = fmt.Fprint(env.Out.Stdout, describeMigration(reply))
	return cli.Fail(err)
}

// requestStep sends a request. If the reply is lost, it finds out whether the cluster has done the step, and repeats it if
// not. The reply is often lost, because a step replaces the cluster's data, including the session of this command.
func requestStep(ctx context.Context, request core.MigrationRequest, send func(core.MigrationRequest) (core.MigrationReply, error)) (core.MigrationReply, error) {
	status := func() (core.MigrationReply, error) {
		reply, err := send(core.MigrationRequest{Do: "status"})
		for isSessionLost(err) && sleep.For(ctx, migrationRetryPause) {
			reply, err = send(core.MigrationRequest{Do: "status"})
		}
		return reply, err
	}
	var before core.MigrationReply
	if request.Do == "start" || request.Do == "status" {
		var err error
		if before, err = status(); err != nil || request.Do == "status" {
			return before, err
		}
	}
	for {
		reply, lost := send(request)
		if !isSessionLost(lost) || !sleep.For(ctx, migrationRetryPause) {
			return reply, lost
		}
		if reply, err := status(); err != nil || stepDone(request, before, reply) {
			return reply, err
		}
	}
}

// stepDone reports whether the states before and after a request show that the cluster has done it.
func stepDone(request core.MigrationRequest, before, after core.MigrationReply) bool {
	switch request.Do {
	case "start":
		return after.From == request.From && after.Starts > before.Starts
	case "finish":
		return after.Phase == "serving" || after.Phase == "closed"
	}
	return after.Phase == "closed"
}

// isSessionLost reports whether the connection or the session ended before the reply.
func isSessionLost(err error) bool {
	return errors.Is(err, sdk.CodeConnectionLoss) || errors.Is(err, sdk.CodeSessionExpired)
}

func sendMigrationRequest(ctx context.Context, conn *cli.Connection, request core.MigrationRequest) (reply core.MigrationReply, err error) {
	config, err := conn.ClientConfig()
	if err != nil {
		return reply, err
	}
	config.ReadOnly = true
	c, err := conn.Dial(ctx, config)
	if err != nil {
		return reply, cli.AdviseTLS(err)
	}
	defer func() { _ = c.Close() }()
	text, _, err := c.Reconfig(ctx, request.Reshape())
	if err != nil {
		return reply, err
	}
	return reply, json.Unmarshal([]byte(text), &reply)
}

// describeMigration formats the state of a migration as lines of text.
func describeMigration(r core.MigrationReply) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	switch r.Phase {
	case "none":
		line("no migration")
		return b.String()
	case "copying":
		line("copying the data of %s", r.From)
	case "following", "finishing":
		line("following %s", r.From)
	case "stopped":
		line("%s has stopped, and this cluster has all its data: 'grove migrate finish' takes over", r.From)
	case "serving":
		line("finished: this cluster serves clients, and the way back is open until 'grove migrate close'")
	case "closed":
		line("finished, and there is no way back")
	}
	if l := r.Link; l != nil && r.Phase != "stopped" {
		switch {
		case l.Leader == "" && l.Problem != "":
			line("not connected: %s", strings.ReplaceAll(l.Problem, "\n", "; "))
			if r.Phase != "copying" {
				line("behind: %.1f s", l.Seconds)
			}
		case l.Leader == "":
			line("not connected yet")
		default:
			line("leader of the ensemble: %s", l.Leader)
			if r.Phase != "copying" {
				line("behind: %s, %.1f s", plural(lag(l.Latest, r.Zxid), "transaction"), l.Seconds)
			}
		}
	}
	line("%s, %s", plural(r.Nodes, "node"), plural(int64(r.Sessions), "session"))
	for _, left := range r.Left {
		line("%s", describeLeft(left, ""))
		for _, path := range left.Paths {
			line("  %s", path)
		}
	}
	return b.String()
}

// describeLeft returns one line about nodes that clients cannot use as before. The example follows their number.
func describeLeft(left core.Left, example string) string {
	nodes := fmt.Sprintf("%s: %d%s", left.What, left.Count, example)
	if left.Advice != "" {
		return nodes + "; " + left.Advice
	}
	return "does not carry over: " + nodes
}

// lag returns how many transactions the cluster lacks. Each epoch numbers its transactions from 1.
func lag(latest, has int64) int64 {
	if latest>>32 > has>>32 {
		has = latest &^ (1<<32 - 1)
	}
	return max(0, latest-has)
}

// plural formats a count with its noun, such as "1 node" or "2 nodes".
func plural(n int64, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
