package recipes

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/system/supervisor"
)

// These commands exit with the status of the user's command, with cli.ExitLost, or with one of the following.
const (
	exitUnavailable = 75  // the awaited event did not happen in time, or no server answered
	exitCannotStart = 127 // the user's command cannot be started
)

// runner runs the user's command for lock, elect and register.
type runner struct {
	env   *cli.Env
	grace time.Duration // value of --grace
}

func (r *runner) addFlags(cmd *cobra.Command) {
	cmd.Flags().DurationVar(&r.grace, "grace", 10*time.Second, "longest time from SIGTERM to SIGKILL for a command that has to end")
}

// job returns a job without a deadline that has the standard streams of this program.
func (r *runner) job(command []string) *supervisor.Job {
	return &supervisor.Job{Command: command, Stdin: r.env.Stdin, Stdout: r.env.Out.Stdout, Stderr: r.env.Out.Stderr, Grace: r.grace}
}

// run runs a job, and returns why it ended. The error carries the exit status for this program.
func (r *runner) run(ctx context.Context, job *supervisor.Job) (supervisor.Cause, error) {
	result, err := job.Run(ctx)
	if err != nil {
		return result.Cause, &cli.ExitError{Err: err, Status: exitCannotStart}
	}
	if result.Leftovers > 0 && ctx.Err() == nil {
		fmt.Fprintf(r.env.Out.Stderr, "grove: warning: ended the processes that %s left running: %d\n", job.Command[0], result.Leftovers)
	}
	if result.Status != 0 {
		return result.Cause, &cli.ExitError{Err: fmt.Errorf("%s: %s", job.Command[0], result.Text), Status: result.Status}
	}
	return result.Cause, nil
}

// withStopSignals returns a context that also ends at SIGHUP and SIGQUIT, so that the program ends its job and releases its
// node. Until the caller calls restore, a write to a closed pipe fails and does not kill the program.
func withStopSignals(ctx context.Context) (stopped context.Context, restore func()) {
	brokenPipe := make(chan os.Signal, 1)
	signal.Notify(brokenPipe, syscall.SIGPIPE)
	others := slices.DeleteFunc(supervisor.StopSignals(), func(s os.Signal) bool {
		return s == os.Interrupt || s == syscall.SIGTERM // main handles these, and lets a second one end the program
	})
	stopped, stop := signal.NotifyContext(ctx, others...)
	return stopped, func() {
		stop()
		signal.Stop(brokenPipe)
	}
}
