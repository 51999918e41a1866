package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/core/state/roster"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// memberChange describes a change of the members, and names the member that must catch up for it.
type memberChange struct {
	sdk.Reshape
	id, addr string // "" if no member must catch up
	observer bool   // the member is a new observer, which the server adds without asking it
	replan   bool   // the command plans again if the members change meanwhile
}

// reconfigurer is the part of client.Client that reads and changes the members.
type reconfigurer interface {
	Sync(ctx context.Context, path string) error
	Get(ctx context.Context, path string) ([]byte, sdk.Stat, error)
	Reconfig(ctx context.Context, change sdk.Reshape) (string, sdk.Stat, error)
}

// readMembers returns the members, and the version on which a change of them must be based.
func readMembers(ctx context.Context, c reconfigurer) (*roster.Roster, int64, error) {
	if err := c.Sync(ctx, membersPath); err != nil { // a follower may not know yet that a server has joined
		return nil, 0, err
	}
	text, stat, err := c.Get(ctx, membersPath)
	if err != nil {
		return nil, 0, err
	}
	members, err := roster.Parse(string(text))
	if err != nil {
		return nil, 0, err
	}
	known := new(roster.Roster)
	known.Enrol(members)
	return known, stat.Mzxid, nil
}

func findMember(known *roster.Roster, id string) (sdk.Member, bool) {
	for _, m := range known.Members() {
		if m.ID == id {
			return m, true
		}
	}
	return sdk.Member{}, false
}

// checkChange validates a change before the command sends it, because the server would refuse it with only an error code.
func checkChange(known *roster.Roster, change memberChange) (memberChange, error) {
	_, err := known.Plan(&change.Reshape)
	return change, err
}

// checkNewMember refuses an ID or an address that no member can have.
func checkNewMember(id, addr string) error {
	if _, err := parse.Name(id); err != nil {
		return fmt.Errorf("member add: %w", err)
	}
	if host, port, err := parse.HostPort(addr); err != nil || host == "" || port == 0 {
		return fmt.Errorf("member add: %s is not HOST:PORT: give the address at which the members reach the listen.peer of the node", addr)
	}
	return nil
}

// reconfigTimeout replaces the default of --timeout for a change of the members, because a new member must catch up.
const reconfigTimeout = time.Minute

// reportWaitAfter sets how long a change may take before the command prints which member it waits for.
const reportWaitAfter = 2 * time.Second

// reconfigAction returns a RunE function that sends the change that plan returns, and then prints the new members.
func reconfigAction(env *cli.Env, plan func(known *roster.Roster, args []string) (memberChange, error)) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if !cmd.Flags().Changed("timeout") {
			env.Conn.Timeout = reconfigTimeout
		}
		return env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			change, text, err := applyChange(ctx, c, env.Out.Stderr, func(known *roster.Roster) (memberChange, error) { return plan(known, args) })
			if err != nil {
				return err
			}
			if change.observer {
				if err := checkObserver(ctx, env, c, change.id); err != nil {
					return err
				}
			}
			members, err := roster.Parse(text)
			if err != nil {
				return err
			}
			return printMembers(env.Out, memberRows(ctx, env.Conn, members))
		})(cmd, args)
	}
}

// maxPlans limits how often a command plans one change.
const maxPlans = 10

// applyChange plans a change from the present members and sends it. It returns the change and the text of the new members.
func applyChange(ctx context.Context, c reconfigurer, progress io.Writer, plan func(*roster.Roster) (memberChange, error)) (memberChange, string, error) {
	for plans := 1; ; plans++ {
		known, version, err := readMembers(ctx, c)
		if err != nil {
			return memberChange{}, "", err
		}
		change, err := plan(known)
		if err != nil {
			return change, "", err
		}
		change.Version = version
		stop := change.reportWait(progress, reportWaitAfter)
		text, _, err := c.Reconfig(ctx, change.Reshape)
		stop()
		if !change.replan || !errors.Is(err, sdk.CodeBadVersion) || plans == maxPlans {
			return change, text, change.advise(err)
		}
	}
}

// reportWait prints, after a delay, which member the change waits for. Calling stop cancels that; nothing is printed after
// stop has returned.
func (m *memberChange) reportWait(w io.Writer, after time.Duration) (stop func()) {
	if m.id == "" {
		return func() {}
	}
	printed := make(chan struct{})
	timer := time.AfterFunc(after, func() {
		defer close(printed)
		fmt.Fprintf(w, "waiting until %s at %s has copied the data\n", m.id, m.addr)
	})
	return func() {
		if !timer.Stop() {
			<-printed
		}
	}
}

// advise adds advice for the user to the error of a change.
func (m *memberChange) advise(err error) error {
	late := errors.Is(err, sdk.CodeNewConfigNoQuorum) || errors.Is(err, context.DeadlineExceeded)
	switch {
	case errors.Is(err, sdk.CodeNoAuth):
		return fmt.Errorf("%w: only an administrator or a user with the permission 'members' can change the members: log in as one with --user or --token", err)
	case errors.Is(err, sdk.CodeBadVersion):
		return fmt.Errorf("%w: another client changed the members at the same time: check 'grove member list', and try again", err)
	case late && m.id != "":
		return fmt.Errorf("%w: check that %s is running, and that the members reach it at %s; or start it with --cluster.join instead", err, m.id, m.addr)
	}
	return err
}
