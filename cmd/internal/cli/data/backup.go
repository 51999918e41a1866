package data

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/backup"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

// 'grove backup' has these exit statuses besides those of all commands.
const (
	exitServer  = 3 // the server cannot be reached, or the connection broke
	exitRefused = 4 // the login may not read backups
	exitFile    = 5 // the file cannot be read or written, or lacks the moment
	exitDamaged = 6 // the file is damaged, or is not a backup
	exitKey     = 7 // a key is wrong or missing
)

const exitStatusHelp = `Exit status: 0 done, 2 wrong usage, 3 the server did not answer to the end (try again), 4 the login may not
read backups, 5 a file cannot be read or written, or lacks the moment of --until, or a folder needs --cluster,
6 a file is damaged or no backup, 7 a key is wrong or missing, 1 anything else.`

func backupCommand(env *cli.Env, version string) *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use:   "backup",
		Short: "Save, verify and restore backups",
		Long: "Save the data of a running cluster or of a stopped server, check such a backup, and make a new cluster of it.\n\n" +
			"Only an administrator, or an account with the right backup, can read a backup. The file has all nodes with their\n" +
			"ACLs and history, the accounts, the validators and the sessions. 'grove manual encryption' shows how to encrypt it.\n\n" + exitStatusHelp,
	}, backupSaveCommand(env, version), backupFollowCommand(env, version), backupVerifyCommand(env), backupRestoreCommand(env),
		backupConfirmCommand(env), backupForgetCommand(env), backupRescueCommand(env))
}

// bucketHelp explains how a command names object storage.
const bucketHelp = "A backup or a directory of backups can be s3://BUCKET/PREFIX. The AWS_* variables and ~/.aws configure the access.\n\n"

// pipeHelp explains how a command reads a backup from a pipe.
const pipeHelp = "FILE can be a pipe, or - for standard input; the command then keeps the backup in memory."

// openSource opens the backup or folder that an argument names, with the keys of the flags.
func openSource(ctx context.Context, env *cli.Env, name string, flags *keyFlags) (offline.Source, error) {
	keys, err := flags.load(ctx, env.Out)
	if err != nil {
		return offline.Source{}, err
	}
	store, err := storage.For(ctx, name)
	if err != nil {
		return offline.Source{}, err
	}
	from, err := cli.UntilInterrupt(ctx, func() (offline.Source, error) {
		if store.IsBucket() {
			return offline.OpenInBucket(store, name)
		}
		return offline.OpenSource(name, env.Stdin)
	})
	from.Keys = keys
	if errors.Is(err, os.ErrNotExist) { // a container has no other way to list its backups
		list := listBackups(backup.DatedFolder{Store: store, Dir: storage.Dir(name)}, keys)
		if list != "" {
			err = fmt.Errorf("%w; %s", err, list)
		}
	}
	return from, err
}

// printWarnings prints each warning on a line of standard error.
func printWarnings(out *cli.Output, warnings []string) {
	for _, warning := range warnings {
		fmt.Fprintln(out.Stderr, "warning:", warning)
	}
}

// explainDamage converts an error from reading a backup into one with an exit status. If the file is damaged, it adds where.
func explainDamage(from offline.Source, err error) error {
	if err == nil {
		return nil
	}
	if !offline.IsDamage(err) {
		return backupError(err, exitFile)
	}
	if where := from.Diagnose(); where != "" {
		err = fmt.Errorf("%w; %s", err, where)
	}
	return backupError(err, exitDamaged)
}

// withBackupServer opens a session and calls body with a function that sends backup requests in that session.
func withBackupServer(ctx context.Context, env *cli.Env, body func(backup.Server) error) error {
	config, err := env.Conn.ClientConfig()
	if err != nil {
		return err
	}
	timeoutCtx, cancel := context.WithTimeout(ctx, env.Conn.Timeout)
	defer cancel()
	c, err := env.Conn.Dial(timeoutCtx, config)
	if err != nil {
		return fmt.Errorf("%w: %w", backup.ErrServer, env.Admin.ExplainFailure(ctx, cli.AdviseTLS(err)))
	}
	defer func() { _ = c.Close() }()
	return body(func(ctx context.Context, request core.BackupRequest) (core.BackupReply, error) {
		ctx, cancel := context.WithTimeout(ctx, env.Conn.Timeout)
		defer cancel()
		if request.Do == backup.Sync {
			return core.BackupReply{}, c.Sync(ctx, "/")
		}
		text, _, err := c.Reconfig(ctx, request.Reshape())
		switch {
		case errors.Is(err, sdk.CodeBadArguments):
			return core.BackupReply{}, errors.New("the server runs the first release, which cannot be saved while it runs: stop it, and add --data")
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
		return errBackupRefused("read a backup")
	case errors.Is(err, context.Canceled):
		return &cli.ExitError{Err: errors.New("the backup was interrupted"), Status: cli.ExitFailed}
	case offline.IsKeyError(err):
		status = exitKey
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

// errBackupRefused returns the error for a login that lacks the permission for an action.
func errBackupRefused(action string) error {
	const text = "only an administrator or a user with the permission 'backup' can %s: log in as one with --user or --token (%w)"
	return &cli.ExitError{Err: fmt.Errorf(text, action, sdk.CodeNoAuth), Status: exitRefused}
}
