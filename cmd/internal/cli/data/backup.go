package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/backup"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/offline"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// 'grove backup' has these exit statuses besides those of all commands.
const (
	exitServer  = 3 // the server cannot be reached, or the connection broke
	exitRefused = 4 // the login is not that of a superuser
	exitFile    = 5 // the file cannot be written
	exitDamaged = 6 // the file is damaged, or is not a backup
)

const exitStatusHelp = `Exit status: 0 done, 2 wrong usage, 3 the server did not answer to the end (try again), 4 the login is not that of
a superuser, 5 a file cannot be written, 6 a file is damaged or no backup, 1 anything else.`

func backupCommand(env *cli.Env, version string) *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use:   "backup",
		Short: "Back up a running cluster",
		Long: "Save the data of a running cluster into a file, check such a file, and make a new cluster of it.\n\n" +
			"Only a user of auth.super can read a backup: give its name and password with --auth. The file has all nodes with their\n" +
			"ACLs and history, the validators and the sessions, in clear text.\n\n" + exitStatusHelp,
	}, backupSaveCommand(env, version), backupFollowCommand(env, version), backupVerifyCommand(env.Out), backupRestoreCommand(env))
}

func backupSaveCommand(env *cli.Env, version string) *cobra.Command {
	return &cobra.Command{
		Use: "save FILE", Short: "Save the data of a running server into a new file", Args: cli.RangeArgs(1, 1),
		Long: "Save the data of the server at --server, as of one moment, while clients continue to write. The file appears when it is\n" +
			"complete. --timeout is the time for each answer of the server, and not for the backup.\n\n" + exitStatusHelp,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			saved, err := offline.Saved{}, error(nil)
			err = withBackupServer(ctx, env, func(server backup.Server) (err error) {
				saved, err = backup.Save(ctx, server, args[0], version, progressPrinter(env.Out))
				return err
			})
			if err != nil {
				return backupError(err, exitFile)
			}
			return cli.Fail(env.Out.Print(fmt.Sprintf("%s has the data of node %s at zxid %#x, %d bytes", args[0], saved.Node, saved.Zxid, saved.Bytes), saved))
		},
	}
}

func backupVerifyCommand(out *cli.Output) *cobra.Command {
	return &cobra.Command{
		Use: "verify FILE|FOLDER", Short: "Read a whole backup, and print what is in it or where it is damaged", Args: cli.RangeArgs(1, 1),
		Long: "Read a whole backup, or a folder of 'grove backup follow', and print what is in it or where it is damaged.\n\n" + exitStatusHelp,
		RunE: func(_ *cobra.Command, args []string) error {
			if offline.IsSeries(args[0]) {
				return verifySeries(out, args[0])
			}
			report, err := offline.Inspect(args[0])
			if err := cmp.Or(err, report.Whole()); err != nil {
				return explainDamage(args[0], err)
			}
			if out.JSON {
				return cli.Fail(out.PrintJSON(report))
			}
			return cli.Fail(report.Print(out.Stdout))
		},
	}
}

func verifySeries(out *cli.Output, dir string) error {
	report, err := offline.InspectSeries(dir)
	switch {
	case err != nil:
		return explainDamage(dir, err)
	case out.JSON:
		return cli.Fail(out.PrintJSON(report))
	}
	return cli.Fail(report.Print(out.Stdout, dir))
}

// explainDamage converts an error from reading a backup into one with an exit status. If the file is damaged, it adds where.
func explainDamage(name string, err error) error {
	if err == nil {
		return nil
	}
	if !offline.IsDamage(err) {
		return backupError(err, exitFile)
	}
	if where := offline.Diagnose(name); where != "" {
		err = fmt.Errorf("%w; %s", err, where)
	}
	return backupError(err, exitDamaged)
}

// progressPrinter returns a function that prints the progress of a backup, or nil if standard error is not a terminal.
func progressPrinter(out *cli.Output) backup.Progress {
	terminal, ok := out.Stderr.(*os.File)
	if !ok {
		return nil
	}
	if info, err := terminal.Stat(); err != nil || info.Mode()&os.ModeCharDevice == 0 {
		return nil
	}
	var shown time.Time
	return func(done, total int64) {
		if now := time.Now(); now.Sub(shown) > 200*time.Millisecond {
			shown = now
			fmt.Fprintf(terminal, "\r%3d %% of %d MiB \r", 100*done/max(total, 1), total>>20)
		}
	}
}

// withBackupServer opens a session and calls body with a function that sends backup requests in that session.
func withBackupServer(ctx context.Context, env *cli.Env, body func(backup.Server) error) error {
	config, err := env.Conn.ClientConfig()
	if err != nil {
		return err
	}
	timeoutCtx, cancel := context.WithTimeout(ctx, env.Conn.Timeout)
	defer cancel()
	c, err := client.Dial(timeoutCtx, config)
	if err != nil {
		return fmt.Errorf("%w: %w", backup.ErrServer, env.Admin.ExplainFailure(ctx, cli.AdviseTLS(err)))
	}
	defer func() { _ = c.Close() }()
	return body(func(ctx context.Context, request core.BackupRequest) (core.BackupReply, error) {
		ctx, cancel := context.WithTimeout(ctx, env.Conn.Timeout)
		defer cancel()
		text, _, err := c.Reconfig(ctx, request.Reshape())
		switch {
		case errors.Is(err, sdk.CodeBadArguments):
			return core.BackupReply{}, errors.New("the server runs the first release, which cannot be saved while it runs: see 'grove snapshot save'")
		case err != nil:
			return core.BackupReply{}, err
		}
		return core.ParseBackupReply(text)
	})
}

// backupError gives err the exit status for its cause, or fallback if the cause is none of the known ones.
func backupError(err error, fallback int) error {
	status := fallback
	switch {
	case errors.Is(err, sdk.CodeNoAuth):
		return &cli.ExitError{Err: fmt.Errorf("only a user of auth.super can read a backup: add --auth USER:PASSWORD (%w)", sdk.CodeNoAuth), Status: exitRefused}
	case errors.Is(err, context.Canceled):
		return &cli.ExitError{Err: errors.New("the backup was interrupted"), Status: cli.ExitFailed}
	case errors.Is(err, backup.ErrServer):
		status = exitServer
	case errors.Is(err, os.ErrNotExist), errors.Is(err, os.ErrExist), errors.Is(err, os.ErrPermission):
		status = exitFile
	}
	var f *cli.ExitError
	if wrapped := cli.Fail(err); errors.As(wrapped, &f) {
		return &cli.ExitError{Err: errors.New(strings.ReplaceAll(f.Error(), "\n", "; ")), Status: status}
	}
	return err
}
