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

// These commands exit with the status of their child process, with cli.ExitLost, or with one of the following.
const (
	exitUnavailable = 75  // the awaited event did not happen in time, or no server answered
	exitCannotStart = 127 // the child process cannot be started
	exitSignal      = 128 // plus the number of the signal that ended the child process
)

// tokenVariable names the environment variable that gives the child process the fencing token of its lock.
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
			limit := time.Duration(-1)
			if cmd.Flags().Changed("wait") {
				limit = wait
			}
			return runWithLock(cmd.Context(), env, args[0], limit, grace, args[1:])
		},
	}
	cmd.Flags().DurationVar(&wait, "wait", 0, "wait at most so long for the lock; 0s: only if it is free; without this flag as long as it takes")
	graceFlag(cmd, &grace)
	return cmd
}

func graceFlag(cmd *cobra.Command, grace *time.Duration) {
	cmd.Flags().DurationVar(grace, "grace", 10*time.Second, "time from SIGTERM to SIGKILL for a command that has to end")
}

// runWithLock acquires the lock, runs a command, and releases the lock. A negative wait means no limit.
func runWithLock(ctx context.Context, env *cli.Env, path string, wait, grace time.Duration, command []string) error {
	config, err := env.Conn.ClientConfig()
	if err != nil {
		return cli.Fail(err)
	}
	connecting, cancel := context.WithTimeout(ctx, env.Conn.Timeout)
	defer cancel()
	c, err := client.Dial(connecting, config)
	if err != nil {
		return &cli.ExitError{Err: fmt.Errorf("lock %s: %w", path, env.Admin.ExplainFailure(ctx, cli.AdviseTLS(err))), Status: exitUnavailable}
	}
	defer func() { _ = c.Close() }() // closing the session also frees a lock whose release failed
	host, _ := os.Hostname()
	hold, err := acquire(ctx, &recipes.Lock{Client: c, Path: path, Data: []byte(host)}, wait)
	if err != nil {
		return &cli.ExitError{Err: err, Status: exitUnavailable}
	}
	err = runWhileHeld(ctx, env, hold, grace, command)
	releasing, cancel := context.WithTimeout(context.WithoutCancel(ctx), env.Conn.Timeout)
	defer cancel()
	_ = hold.Release(releasing)
	return err
}

// acquire waits for the lock for at most wait. It tries once if wait is 0, and waits without a limit if wait is negative.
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

// runWhileHeld runs a command until it exits, the lock is lost, or ctx ends.
func runWhileHeld(ctx context.Context, env *cli.Env, hold *recipes.Hold, grace time.Duration, command []string) error {
	holding, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(hold.Context(), cancel)()
	err := runChild(holding, env, grace, command, fmt.Sprintf("%s=%d", tokenVariable, hold.Token()))
	if lost := hold.Check(); lost != nil {
		return &cli.ExitError{Err: fmt.Errorf("the command was ended: %w", lost), Status: cli.ExitLost}
	}
	return err
}

// runChild runs a command until it exits or ctx ends. The error carries the exit status for this program.
func runChild(ctx context.Context, env *cli.Env, grace time.Duration, command []string, variables ...string) error {
	run := exec.CommandContext(ctx, command[0], command[1:]...)
	run.Stdin, run.Stdout, run.Stderr = env.Stdin, env.Out.Stdout, env.Out.Stderr
	run.Env = append(os.Environ(), variables...)
	run.WaitDelay = grace
	finish := configureTermination(run, grace)
	runtime.LockOSThread() // Linux signals the child when the thread that started it exits
	err := run.Run()
	runtime.UnlockOSThread()
	finish()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return &cli.ExitError{Err: fmt.Errorf("%s: %w", command[0], err), Status: childExitStatus(exit)}
	}
	if err != nil && run.Process == nil {
		return &cli.ExitError{Err: err, Status: exitCannotStart}
	}
	return cli.Fail(err)
}
