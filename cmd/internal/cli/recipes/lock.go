package recipes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/recipes"
)

func lockCommand(env *cli.Env) *cobra.Command {
	var wait time.Duration
	var breaks bool
	h := &holder{runner: runner{env: env}}
	cmd := &cobra.Command{
		Use:   "lock PATH [flags] -- COMMAND [ARGUMENT...]",
		Short: "Run a command while holding a distributed lock",
		Long: "Wait for the lock at PATH, run a command, and release the lock. The lock excludes the locks of Curator, kazoo,\n" +
			"go-zookeeper and the HTTP API on the same path.\n\n" +
			"The exit status is that of the command, or 75 if the lock was not free in time or no server has answered, 76 if the lock " +
			"was lost, 127 if the command cannot be started, or 128 and the number of the signal that has ended the command.\n\n" +
			holderHelp,
		Example: "  grove lock /locks/backup --wait 0s -- backup.sh /data\n  grove lock --break /locks/backup/_c_lease-7-lock-0000000000",
		Args: func(cmd *cobra.Command, args []string) error {
			if breaks && len(args) != 1 {
				return errors.New("usage: grove lock --break NODE")
			}
			if !breaks && (cmd.ArgsLenAtDash() != 1 || len(args) < 2) {
				return fmt.Errorf("usage: %s", cmd.UseLine())
			}
			return nil
		},
		PreRunE: h.checkArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if breaks {
				return env.Action(breakLock)(cmd, args)
			}
			limit := time.Duration(-1)
			if cmd.Flags().Changed("wait") {
				limit = wait
			}
			ctx, restore := withStopSignals(cmd.Context())
			defer restore()
			return runWithLock(ctx, h, args[0], limit, args[1:])
		},
	}
	cmd.Flags().DurationVar(&wait, "wait", 0, "wait at most so long for the lock; 0s: only if it is free; without this flag as long as it takes")
	cmd.Flags().BoolVar(&breaks, "break", false, "run no command: PATH is a node of a holder, and all nodes of that holder are deleted")
	h.addFlags(cmd)
	return cmd
}

// runWithLock acquires the lock, runs a command, and releases the lock. A negative wait means no limit.
func runWithLock(ctx context.Context, h *holder, path string, wait time.Duration, command []string) error {
	env := h.env
	config, err := env.Conn.ClientConfig()
	if err != nil {
		return cli.Fail(err)
	}
	config.Timeout = h.sessionTimeout
	connecting, cancel := context.WithTimeout(ctx, env.Conn.Timeout)
	defer cancel()
	c, err := env.Conn.Dial(connecting, config)
	if err != nil {
		return &cli.ExitError{Err: fmt.Errorf("lock %s: %w", path, env.Admin.ExplainFailure(ctx, cli.AdviseTLS(err))), Status: exitUnavailable}
	}
	defer func() { _ = c.Close() }() // closing the session also frees a lock whose release failed
	host, _ := os.Hostname()
	lock := &recipes.Lock{Client: c, Path: path, Data: []byte(host), ACL: h.acl}
	hold, err := acquire(ctx, lock, wait)
	if ctx.Err() != nil {
		err = fmt.Errorf("lock %s: interrupted before the command started", path)
	}
	if err != nil {
		return &cli.ExitError{Err: err, Status: exitUnavailable}
	}
	return h.runWhileHeld(ctx, c, hold, command)
}

// acquire waits for the lock for at most wait. It tries once if wait is 0, and waits without a limit if wait is negative.
func acquire(ctx context.Context, lock *recipes.Lock, wait time.Duration) (*recipes.Hold, error) {
	if wait == 0 {
		hold, err := lock.Try(ctx)
		if errors.Is(err, recipes.ErrTaken) {
			err = fmt.Errorf("%w%s", err, describeHolder(ctx, lock))
		}
		return hold, err
	}
	if wait < 0 {
		return lock.Acquire(ctx)
	}
	limited, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	hold, err := lock.Acquire(limited)
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("lock %s: another program had it for %v (--wait)%s", lock.Path, wait, describeHolder(ctx, lock))
	}
	return hold, err
}

// describeHolder returns the end of a message that names the holder of a lock, or "" if no other program holds it now.
func describeHolder(ctx context.Context, lock *recipes.Lock) string {
	ctx, cancel := context.WithTimeout(ctx, time.Second) // the caller wants its answer soon
	defer cancel()
	first, _, err := (&recipes.Election{Client: lock.Client, Path: lock.Path}).Leader(ctx)
	if errors.Is(err, sdk.CodeNoAuth) {
		return "; you may not read who holds it"
	}
	stat, exists, _ := lock.Client.Exists(ctx, first.Node) // it fails if there is no holder
	if !exists || stat.EphemeralOwner == lock.Client.SessionID() {
		return ""
	}
	who := "a client without a session"
	if stat.EphemeralOwner != 0 {
		who = fmt.Sprintf("session %#x", stat.EphemeralOwner)
	}
	if len(first.Data) > 0 {
		who = fmt.Sprintf("%.200q (%s)", first.Data, who)
	}
	return fmt.Sprintf("; the holder is %s, which asked for it at %s with the node %s", who, cli.FormatTime(stat.Ctime), first.Node)
}
