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
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

func migrateCommand(env *cli.Env) *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use:   "migrate",
		Short: "Move a live ZooKeeper ensemble to this cluster",
		Long: "Move a live ZooKeeper ensemble to this cluster, which must be new and empty. Only a user of auth.super can do it: give\n" +
			"its name and password with --auth.\n\n" +
			"The cluster copies the data and the sessions of the ensemble, and then every transaction. When you stop the ensemble,\n" +
			"it takes over, and clients keep their sessions. 'grove manual migration' shows all steps.",
	}, migrateStart(env), migrateStatus(env), migrateFinish(env), migrateClose(env))
}

func migrateStart(env *cli.Env) *cobra.Command {
	var from string
	cmd := &cobra.Command{
		Use: "start --from HOST:PORT,...", Short: "Follow an ensemble", Args: cli.RangeArgs(0, 0),
		Long: "Follow a live ensemble. Until 'grove migrate finish', this cluster serves only clients that connect read-only. A second\n" +
			"call begins again from nothing, perhaps with another ensemble.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if from == "" {
				return errors.New("--from is missing: give the quorum ports of the ensemble, such as --from zk1:2888,zk2:2888,zk3:2888")
			}
			return runMigrationStep(cmd.Context(), env, core.MigrationRequest{Do: "start", From: from})
		},
	}
	cmd.Flags().StringVar(&from, "from", "", "`HOST:PORT` of the quorum port of each server of the ensemble, with commas between them")
	return cmd
}

func migrateStatus(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Print how far the migration is, and what does not carry over", Args: cli.RangeArgs(0, 0),
		Long: "Print how far the migration is, and what does not carry over. Local sessions of the ensemble are not in the list, because\n" +
			"only the server of their client knows them. They own no nodes, and their clients get new sessions.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runMigrationStep(cmd.Context(), env, core.MigrationRequest{Do: "status"})
		},
	}
}

func migrateFinish(env *cli.Env) *cobra.Command {
	var force bool
	var wait time.Duration
	cmd := &cobra.Command{
		Use: "finish", Short: "Take over from the ensemble, and serve clients", Args: cli.RangeArgs(0, 0),
		Long: "Take over from the ensemble. The command refuses that while a server of the ensemble may still accept writes, and when\n" +
			"this cluster may lack its last writes. With --wait it waits until no server accepts writes.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			request := core.MigrationRequest{Do: "finish", Force: force}
			for end := time.Now().Add(wait); ; {
				err := runMigrationStep(cmd.Context(), env, request)
				if refused, ok := errors.AsType[*migrationRefused](err); !ok || refused.lasts || time.Now().After(end) {
					return err
				}
				if !rest(cmd.Context(), finishEvery) {
					return err
				}
			}
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "take over although the ensemble may have writes that this cluster lacks; those are lost")
	cmd.Flags().DurationVar(&wait, "wait", 0, "try again for so long while the ensemble accepts writes")
	return cmd
}

func migrateClose(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "close", Short: "Give up the way back to the ensemble", Args: cli.RangeArgs(0, 0),
		Long: "Give up the way back to the ensemble. Until then sessions have the passwords that ZooKeeper would give them, which\n" +
			"follow from their numbers. Afterwards each session gets a random one when its client next connects.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runMigrationStep(cmd.Context(), env, core.MigrationRequest{Do: "close"})
		},
	}
}

// finishEvery is the pause between two attempts to take over.
const finishEvery = 100 * time.Millisecond

func rest(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// migrationRefused is why the cluster did not do a step.
type migrationRefused struct {
	why   string
	lasts bool // waiting does not help
}

func (e *migrationRefused) Error() string { return e.why }

// runMigrationStep asks for a step, and prints how far the migration is then.
func runMigrationStep(ctx context.Context, env *cli.Env, request core.MigrationRequest) error {
	patience, cancel := context.WithTimeout(ctx, env.Conn.Timeout)
	defer cancel()
	reply, err := askMigration(patience, env.Conn, request)
	for request.Do != "status" && interrupted(err) && rest(patience, finishEvery) {
		// The step has replaced the data to which the session of this command belonged.
		reply, err = askMigration(patience, env.Conn, core.MigrationRequest{Do: "status"})
	}
	switch {
	case errors.Is(err, sdk.CodeNoAuth):
		return cli.Fail(fmt.Errorf("%w: only a user of auth.super can migrate: add --auth USER:PASSWORD", err))
	case err != nil:
		return cli.Fail(err)
	case reply.Error != "":
		return cli.Fail(&migrationRefused{reply.Error, reply.Lacks})
	case env.Out.JSON:
		return cli.Fail(env.Out.PrintJSON(reply))
	}
	_, err = fmt.Fprint(env.Out.Stdout, describeMigration(reply))
	return cli.Fail(err)
}

// interrupted reports whether a session has ended before its answer.
func interrupted(err error) bool {
	return errors.Is(err, sdk.CodeConnectionLoss) || errors.Is(err, sdk.CodeSessionExpired)
}

func askMigration(ctx context.Context, conn *cli.Connection, request core.MigrationRequest) (reply core.MigrationReply, err error) {
	config, err := conn.ClientConfig()
	if err != nil {
		return reply, err
	}
	config.ReadOnly = true
	k, err := client.Dial(ctx, config)
	if err != nil {
		return reply, cli.AdviseTLS(err)
	}
	defer func() { _ = k.Close() }()
	text, _, err := k.Reconfig(ctx, request.Reshape())
	if err != nil {
		return reply, err
	}
	return reply, json.Unmarshal([]byte(text), &reply)
}

// describeMigration says in lines how far a migration is.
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
				line("behind: %s, %.1f s", counted(lag(l.Latest, r.Zxid), "transaction"), l.Seconds)
			}
		}
	}
	line("%s, %s", counted(r.Nodes, "node"), counted(int64(r.Sessions), "session"))
	for _, left := range r.Left {
		line("does not carry over: %s: %d", left.What, left.Count)
		for _, path := range left.Paths {
			line("  %s", path)
		}
	}
	return b.String()
}

// lag is how many transactions the cluster lacks. In another epoch they are numbered from 1 again.
func lag(latest, has int64) int64 {
	if latest>>32 > has>>32 {
		has = latest &^ (1<<32 - 1)
	}
	return max(0, latest-has)
}

func counted(n int64, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
