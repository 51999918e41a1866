package nodes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/hostreport"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

const (
	progressInterval = time.Second // the least time between two lines of progress
	maxNamedHosts    = 10          // in a line of progress or an error
	maxOutputs       = 10          // the number of different outputs of failed hosts that a command prints
)

// hostWait implements --wait-for, for a command that changes a subtree. Call check, begin, and after the change finish.
// Without the flag, they do nothing.
type hostWait struct {
	out     *cli.Output
	limit   time.Duration
	orLater bool
	wait    hostreport.Wait
}

func addWaitFor(env *cli.Env, cmd *cobra.Command) *hostWait {
	w := &hostWait{out: env.Out}
	cmd.Flags().StringVar(&w.wait.Group, "wait-for", "", "wait until the hosts that run 'grove watch --report `PATH`' have applied the change")
	cmd.Flags().DurationVar(&w.limit, "wait-timeout", 2*time.Minute, "with --wait-for: fail if a host has not answered after this time")
	cmd.Flags().IntVar(&w.wait.MinHosts, "min-hosts", 1, "with --wait-for: wait for at least `N` hosts, also if fewer are registered")
	cmd.Flags().BoolVar(&w.orLater, "or-later", false, "with --wait-for: also accept hosts that have applied only a later change")
	return w
}

// check refuses wrong flags for a change of the subtree at root.
func (w *hostWait) check(cmd *cobra.Command, root string) (err error) {
	switch given := cmd.Flags().Changed; {
	case !given("wait-for") && given("wait-timeout"):
		err = errors.New("--wait-timeout needs --wait-for")
	case !given("wait-for") && given("min-hosts"):
		err = errors.New("--min-hosts needs --wait-for")
	case !given("wait-for") && w.orLater:
		err = errors.New("--or-later needs --wait-for")
	case w.wait.MinHosts < 1:
		err = errors.New("--min-hosts must be at least 1")
	case w.limit <= 0:
		err = errors.New("--wait-timeout must be positive")
	case given("wait-for"):
		if err = hostreport.CheckGroup(w.wait.Group, root); err != nil {
			err = fmt.Errorf("--wait-for: %w", err)
		}
	}
	if err != nil {
		return cli.UsageError(fmt.Errorf("%s: %w", cmd.Name(), err))
	}
	if !cmd.Flags().Changed("min-hosts") {
		w.wait.MinHosts = 0 // without any host, finish fails at once
	}
	w.wait.Root = root
	return nil
}

// begin reads the hosts before the change, so that a missing right stops the command before it writes.
func (w *hostWait) begin(ctx context.Context, c *client.Client) error {
	if w.wait.Group == "" {
		return nil
	}
	w.wait.Client, w.wait.Ignored = c, w.warnIgnored
	if err := w.wait.Begin(ctx); err != nil {
		return fmt.Errorf("--wait-for cannot read the hosts: %w", err)
	}
	return nil
}

func (w *hostWait) warnIgnored(member string, r *hostreport.Record) {
	if r == nil {
		w.out.Notef("warning: not waiting for %s, which is no report of a watcher", sdk.JoinPath(w.wait.Group, member))
	} else {
		w.out.Notef("warning: not waiting for %s, which watches %.200s", r.Name, r.Path)
	}
}

// finish waits for the hosts, and prints the result. It fails unless there are enough hosts, and all have applied the
// change. written is the client's last zxid right after the change, or that of the unchanged state.
func (w *hostWait) finish(ctx context.Context, written int64) error {
	if w.wait.Group == "" {
		return nil
	}
	defer timeout.Pause(ctx)()
	limited, cancel := context.WithTimeout(ctx, w.limit)
	defer cancel()
	w.wait.Progress = w.progressPrinter()
	hosts, err := w.wait.Run(limited, written)
	var overtaken error
	if err == nil {
		overtaken = w.checkOvertaken(ctx, hosts, written)
	}
	if w.out.JSON {
		_ = w.out.PrintJSON(map[string]any{"hosts": append([]hostreport.Host{}, hosts...)}) // the status tells the result too
	}
	w.printFailures(hosts)
	var causes []string
	for _, kind := range []struct {
		state hostreport.State
		verb  string
	}{{hostreport.Failing, "refused"}, {hostreport.Gone, "left"}, {hostreport.Behind, "late"}} {
		if names := namesOf(hosts, kind.state); names != "" {
			causes = append(causes, kind.verb+": "+names)
		}
	}
	if absent := w.wait.MinHosts - len(hosts); absent > 0 {
		causes = append(causes, fmt.Sprintf("not registered: %d of --min-hosts %d", absent, w.wait.MinHosts))
	}
	switch {
	case ctx.Err() != nil:
		return errors.New("the wait for the hosts was interrupted")
	case err != nil && (limited.Err() == nil || len(causes) == 0 || !w.connected()):
		return fmt.Errorf("the hosts' answers are unknown: %s", w.explain(err, limited))
	case len(hosts) == 0:
		return fmt.Errorf("no host of %s is registered at %s; hosts need 'grove watch --report %[2]s', or in Spring grove.report",
			w.wait.Root, w.wait.Group)
	case len(causes) > 0 && overtaken != nil:
		return fmt.Errorf("%s (%s), and %w", w.tally(hosts), strings.Join(causes, "; "), overtaken)
	case len(causes) > 0:
		return fmt.Errorf("%s (%s)", w.tally(hosts), strings.Join(causes, "; "))
	case overtaken != nil && !w.orLater:
		return fmt.Errorf("%w; --or-later accepts that", overtaken)
	case w.out.JSON:
		return nil
	}
	return w.out.Print(w.tally(hosts), nil)
}

// checkOvertaken fails if the answer of a host may be about a later change.
func (w *hostWait) checkOvertaken(ctx context.Context, hosts []hostreport.Host, written int64) error {
	if !slices.ContainsFunc(hosts, func(h hostreport.Host) bool { return max(h.Applied, h.Failed) > written }) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, w.limit)
	defer cancel()
	if overtaken, err := w.wait.Overtaken(ctx, written); err != nil {
		return fmt.Errorf("the hosts may have answered for a later change: %s", w.explain(err, ctx))
	} else if overtaken {
		return errors.New("a later change has replaced or added files, and the hosts may have checked only that state")
	}
	return nil
}

func (w *hostWait) connected() bool {
	state, _ := w.wait.Client.State()
	return state == client.StateConnected
}

func (w *hostWait) explain(err error, limited context.Context) string {
	if limited.Err() != nil {
		return "no server has answered within --wait-timeout"
	}
	return cli.Fail(err).Error()
}

// progressPrinter returns a function that prints the progress when it has changed. A quick wait prints none.
func (w *hostWait) progressPrinter() func([]hostreport.Host) {
	last, printed := "", time.Now()
	return func(hosts []hostreport.Host) {
		line := w.tally(hosts)
		if names := namesOf(hosts, hostreport.Failing); names != "" {
			line += "; refused: " + names
		}
		line += "; waiting for " + cmp.Or(namesOf(hosts, hostreport.Behind, hostreport.Gone), "more hosts to register")
		if line != last && time.Since(printed) >= progressInterval {
			last, printed = line, time.Now()
			w.out.Notef("%s", line)
		}
	}
}

// printFailures prints a line for each host that has not applied the change, and each different output once.
func (w *hostWait) printFailures(hosts []hostreport.Host) {
	var outputs []string
	for _, h := range hosts {
		host := fmt.Sprintf("host %s (%s)", h.Name, h.Into)
		switch {
		case h.State == hostreport.Gone:
			w.out.Notef("%s has left without an answer", host)
		case h.State != hostreport.Current && h.Denied:
			w.out.Notef("%s cannot read the subtree: %s", host, h.Error)
		case h.State == hostreport.Behind:
			if h.Error == "" {
				w.out.Notef("%s has not answered", host)
			} else {
				w.out.Notef("%s has not answered, and an earlier version has failed: %s", host, h.Error)
			}
		case h.State == hostreport.Failing:
			w.out.Notef("%s has refused: %s", host, h.Error)
			if len(outputs) < maxOutputs && !slices.Contains(outputs, h.Output) {
				outputs = append(outputs, h.Output)
				for line := range strings.Lines(h.Output) {
					w.out.Notef("  | %s", strings.TrimSuffix(line, "\n"))
				}
			}
		}
	}
}

func (w *hostWait) tally(hosts []hostreport.Host) string {
	current := 0
	for _, h := range hosts {
		if h.State == hostreport.Current {
			current++
		}
	}
	return fmt.Sprintf("%d of %d hosts have applied the change", current, max(len(hosts), w.wait.MinHosts))
}

// namesOf lists the first hosts that are in one of some states.
func namesOf(hosts []hostreport.Host, states ...hostreport.State) string {
	var names []string
	for _, h := range hosts {
		if slices.Contains(states, h.State) {
			names = append(names, h.Name)
		}
	}
	if more := len(names) - maxNamedHosts; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamedHosts], ", "), more)
	}
	return strings.Join(names, ", ")
}
