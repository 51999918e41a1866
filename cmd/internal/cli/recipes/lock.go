package recipes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/recipes"
)

// The exit statuses of 'grove lock' and of commands like it, besides those of the command that they run.
const (
	exitUnavailable = 75  // what the command waits for did not come in time, or no server answered
	exitNoStart     = 127 // the command cannot be started
	exitSignal      = 128 // and the number of the signal that has ended the command
)

// tokenVariable tells the command the token of its lock.
const tokenVariable = "GROVE_LOCK_TOKEN"

func lockCommand(env *cli.Env) *cobra.Command {
	var wait, grace time.Duration
	cmd := &cobra.Command{
		Use:   "lock PATH [flags] -- COMMAND [ARGUMENT...]",
		Short: "Run a command while no other program has the same lock",
		Long: "Wait for the lock at PATH, run a command, and release the lock. Programs that use the locks of Curator share it.\n\n" +
			"The exit status is that of the command, or 75 if the lock was not free in time or no server has answered, 76 if the lock " +
			"was lost, 127 if the command cannot be started, or 128 and the number of the signal that has ended the command.\n\n" +
			"When the lock may be lost, because no server answers, the command and its children get SIGTERM, and SIGKILL after the time " +
			"of --grace. The variable " + tokenVariable + " has a number that is greater than that of every earlier holder.",
		Example: "  grove lock /locks/backup --wait 0s -- backup.sh /data",
		Args: func(cmd *cobra.Command, args []string) error {
			if cmd.ArgsLenAtDash() != 1 || len(args) < 2 {
				return fmt.Errorf("usage: %s", cmd.UseLine())
			}
			return nil
		},
		PreRunE: checkPath,
		RunE: func(cmd *cobra.Command, args []string) error {
			patience := time.Duration(-1)
			if cmd.Flags().Changed("wait") {
				patience = wait
			}
			return underLock(cmd.Context(), env, args[0], patience, grace, args[1:])
		},
	}
	cmd.Flags().DurationVar(&wait, "wait", 0, "wait at most so long for the lock; 0s: only if it is free; without this flag as long as it takes")
	graceFlag(cmd, &grace)
	return cmd
}

func graceFlag(cmd *cobra.Command, grace *time.Duration) {
	cmd.Flags().DurationVar(grace, "grace", 10*time.Second, "time from SIGTERM to SIGKILL for a command that has to end")
}

// underLock runs a command while it has the lock. A negative wait has no end.
func underLock(ctx context.Context, env *cli.Env, path string, wait, grace time.Duration, command []string) error {
	config, err := env.Conn.ClientConfig()
	if err != nil {
		return cli.Fail(err)
	}
	connecting, cancel := context.WithTimeout(ctx, env.Conn.Timeout)
	defer cancel()
	k, err := client.Dial(connecting, config)
	if err != nil {
		return &cli.ExitError{Err: fmt.Errorf("lock %s: %w", path, env.Admin.ExplainFailure(ctx, cli.AdviseTLS(err))), Status: exitUnavailable}
	}
	defer func() { _ = k.Close() }() // a lock that cannot be released ends with the session
	host, _ := os.Hostname()
	hold, err := acquire(ctx, &recipes.Lock{Client: k, Path: path, Data: []byte(host)}, wait)
	if err != nil {
		return &cli.ExitError{Err: err, Status: exitUnavailable}
	}
	err = runHeld(ctx, env, hold, grace, command)
	releasing, cancel := context.WithTimeout(context.WithoutCancel(ctx), env.Conn.Timeout)
	defer cancel()
	_ = hold.Release(releasing)
	return err
}

// acquire waits for the lock, at most for the time given.
func acquire(ctx context.Context, lock *recipes.Lock, wait time.Duration) (*recipes.Hold, error) {
	if wait == 0 {
		return lock.Try(ctx)
	}
	if wait < 0 {
		return lock.Acquire(ctx)
	}
	limited, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	hold, err := lock.Acquire(limited)
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("lock %s: another program had it for %v (--wait)", lock.Path, wait)
	}
	return hold, err
}

// runHeld runs a command until it ends, the lock is lost, or this program is told to end.
func runHeld(ctx context.Context, env *cli.Env, hold *recipes.Hold, grace time.Duration, command []string) error {
	holding, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(hold.Context(), cancel)()
	err := runChild(holding, env, grace, command, fmt.Sprintf("%s=%d", tokenVariable, hold.Token()))
	if lost := hold.Check(); lost != nil {
		return &cli.ExitError{Err: fmt.Errorf("the command was ended: %w", lost), Status: cli.ExitLost}
	}
	return err
}

// runChild runs a command until it ends, or until ctx ends. The error has the exit status for this program.
func runChild(ctx context.Context, env *cli.Env, grace time.Duration, command []string, variables ...string) error {
	run := exec.CommandContext(ctx, command[0], command[1:]...)
	run.Stdin, run.Stdout, run.Stderr = env.Stdin, env.Out.Stdout, env.Out.Stderr
	run.Env = append(os.Environ(), variables...)
	run.WaitDelay = grace
	finish := endWithChildren(run, grace)
	runtime.LockOSThread() // Linux signals the command when the thread ends that has started it
	err := run.Run()
	runtime.UnlockOSThread()
	finish()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return &cli.ExitError{Err: fmt.Errorf("%s: %w", command[0], err), Status: exitStatus(exit)}
	}
	if err != nil && run.Process == nil {
		return &cli.ExitError{Err: err, Status: exitNoStart}
	}
	return cli.Fail(err)
}
