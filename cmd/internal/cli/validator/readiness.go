package validator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/cmd/internal/system/retry"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// How long a command waits for a member in each state, and for all members.
const (
	downWait    = time.Second
	awayWait    = 10 * time.Second
	behindWait  = time.Minute
	compileWait = 10 * time.Minute
)

const (
	readinessInterval = 100 * time.Millisecond
	firstProgress     = time.Second
	progressInterval  = 5 * time.Second
)

// inForce begins each error of the wait. A user who took a rollback for failed and repeated it would undo it.
const inForce = "the change is in force, but "

// noteSlowWrite tells the user of a terminal what the command waits for, unless the caller soon calls stop.
func noteSlowWrite(out *cli.Output) (stop func()) {
	if !cli.IsTerminal(out.Stderr) {
		return func() {}
	}
	timer := time.AfterFunc(firstProgress, func() { fmt.Fprintln(out.Stderr, "note: waiting for the server to compile and store the change") })
	return func() { timer.Stop() }
}

// awaitModules waits until every running member has compiled the modules of the named rules, which the command has
// written. Each request has the full timeout.
func awaitModules(ctx context.Context, out *cli.Output, c *client.Client, names ...string) error {
	defer timeout.Pause(ctx)()
	step := func(do func(context.Context) error) error {
		return retry.IfLost(ctx, func() error { return timeout.Step(ctx, do) })
	}
	request := core.ReadinessRequest{Zxid: c.LastZxid()}
	for _, name := range names {
		err := step(func(ctx context.Context) error {
			r, err := rules.Read(ctx, c, name)
			if r.Module != "" {
				request.Rules = append(request.Rules, name)
			}
			return err
		})
		if err != nil && !errors.Is(err, sdk.CodeNoNode) {
			return unknownReadiness(err)
		}
	}
	if len(request.Rules) == 0 {
		return nil
	}
	return awaitMembers(ctx, out.Stderr, func() (members []core.MemberReadiness, err error) {
		err = step(func(ctx context.Context) error {
			reply, _, err := c.Reconfig(ctx, request.Reshape())
			if err != nil {
				return err
			}
			return json.Unmarshal([]byte(reply), &members)
		})
		return members, err
	})
}

func unknownReadiness(err error) error {
	return fmt.Errorf(inForce+"it is not known whether all members are ready: %w", err)
}

// awaitMembers calls ask until no member is worth waiting for, and prints the progress.
func awaitMembers(ctx context.Context, stderr io.Writer, ask func() ([]core.MemberReadiness, error)) error {
	began, nextProgress := time.Now(), firstProgress
	var last survey
	for {
		members, err := ask()
		if err != nil {
			return unknownReadiness(err)
		}
		waited := time.Since(began)
		last = last.next(members, waited)
		if len(last.pending) == 0 {
			return last.conclude(stderr)
		}
		pending := strings.Join(last.pending, "; ")
		if waited >= nextProgress {
			fmt.Fprintf(stderr, "note: %d of %d members are ready after %v: %s\n", last.ready, len(members), waited.Round(time.Second), pending)
			nextProgress = waited + progressInterval
		}
		if !sleep.For(ctx, readinessInterval) {
			return fmt.Errorf(inForce+"%s: %w", pending, ctx.Err())
		}
	}
}

// survey sorts the members by what their answers mean for the command.
type survey struct {
	ready                    int
	pending, skipped, failed []string                 // a sentence about each other member
	since                    map[period]time.Duration // when each period began
}

// period identifies the time that a member spends in one state.
type period struct{ member, state string }

// next returns the survey of new answers, which have come after the command has waited so long.
func (s survey) next(members []core.MemberReadiness, waited time.Duration) survey {
	next := survey{since: make(map[period]time.Duration)}
	for _, m := range members {
		key := period{m.Member, m.State}
		if m.State == core.MemberDown { // a missing machine causes errors and timeouts by turns
			key.state = core.MemberAway
		}
		since, lasts := s.since[key]
		if !lasts {
			since = waited
		}
		next.since[key] = since
		text, limit, fails := describeMember(m)
		switch text = "the member " + m.Member + " " + text; {
		case m.State == core.MemberReady:
			next.ready++
		case waited-since < limit && waited < compileWait:
			next.pending = append(next.pending, text)
		case fails:
			next.failed = append(next.failed, text)
		default:
			next.skipped = append(next.skipped, text)
		}
	}
	return next
}

// describeMember returns why a member is not ready, how long the command waits for it, and whether the command then fails.
func describeMember(m core.MemberReadiness) (text string, limit time.Duration, fails bool) {
	switch m.State {
	case core.MemberCompiling:
		return "is still compiling the rule " + m.Rule, compileWait, true
	case core.MemberBehind:
		return "has not got the change yet", behindWait, true
	case core.MemberFailed:
		return fmt.Sprintf("cannot load the rule %s: %s", m.Rule, m.Error), 0, true
	case core.MemberDown:
		return "cannot be reached", downWait, false
	}
	return "does not answer or does not serve clients", awayWait, false
}

// conclude warns of the members that the command has not waited for, and returns an error for the running ones that are
// not ready.
func (s survey) conclude(stderr io.Writer) error {
	for _, text := range s.skipped {
		fmt.Fprintf(stderr, "warning: %s, so its first writes may wait until it has compiled the module\n", text)
	}
	if len(s.failed) > 0 {
		return errors.New(inForce + strings.Join(s.failed, "; "))
	}
	return nil
}
