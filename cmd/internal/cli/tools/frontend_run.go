package tools

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

const changeHelp = "The command needs the role admin or the right members. It works on one member after the other, and waits until the\n" +
	"frontends serve there; --timeout does not limit that. The exit status is 1 if a member has failed or could not be asked."

func frontendListCommand(env *cli.Env) *cobra.Command {
	return frontendRequestCommand(env, printFrontends, &cobra.Command{
		Use: "list", Short: "Print the state of the frontends on all members", Args: cli.RangeArgs(0, 0),
		Long: "Print the state of the frontends on all members. Only a user with the role admin or the right members sees addresses,\n" +
			"processes and problems. The exit status is 1 if a member could not be asked.",
	})
}

func frontendRestartCommand(env *cli.Env) *cobra.Command {
	return frontendRequestCommand(env, printEach(describeRestart), &cobra.Command{
		Use: "restart NAME", Short: "Restart a frontend on all members that have it", Args: cli.RangeArgs(1, 1),
		ValidArgsFunction: cli.CompleteEach(env.CompleteNames(frontendNames)),
		Long: "Restart a frontend with the settings that it has. Its clients lose their connections.\n" +
			"Each member tries the program first, and keeps the old frontend if that fails. The command stops at the first failure.\n\n" + changeHelp,
	})
}

func frontendReloadCommand(env *cli.Env) *cobra.Command {
	return frontendRequestCommand(env, printEach(describeReload), &cobra.Command{
		Use: "reload", Short: "Reload the frontends setting on all members", Args: cli.RangeArgs(0, 0),
		Long: "Make each member read its own configuration again, and start, restart or stop the frontends whose entries have\n" +
			"changed. If a new entry does not work, the member keeps its old frontends. Other keys need a restart of the server.\n\n" +
			changeHelp,
	})
}

// memberPrinter prints the answers of the members that have done what was asked.
type memberPrinter func(out *cli.Output, members []core.MemberFrontends) error

// frontendRequestCommand completes a command that sends the request with the command's name.
func frontendRequestCommand(env *cli.Env, show memberPrinter, cmd *cobra.Command) *cobra.Command {
	request := core.FrontendRequest{Do: cmd.Name()}
	cmd.Flags().StringVar(&request.Member, "member", "", "ask only the member with this `ID`")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("member", env.CompleteMembers()))
	action := env.Action(func(ctx context.Context, c *client.Client, _ []string) error {
		reply, err := askFrontends(ctx, c, request)
		switch {
		case err != nil:
			return err
		case env.Out.JSON:
			err = env.Out.PrintJSON(reply)
		case len(reply.Members) > 0:
			err = show(env.Out, reply.Members)
		}
		noteMixedBuilds(env.Out, reply.Members)
		if reply.Error != "" {
			return fmt.Errorf("frontend %s: %s", request.Do, reply.Error)
		}
		return err
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if request.Member == "" && cmd.Flags().Changed("member") {
			return errors.New("--member is empty: name a member, or leave out the flag for all")
		}
		if len(args) > 0 {
			request.Name = args[0]
		}
		if err := request.Validate(); err != nil {
			return err
		}
		return action(cmd, args)
	}
	return cmd
}

func askFrontends(ctx context.Context, c *client.Client, request core.FrontendRequest) (reply core.FrontendReply, err error) {
	if request.Do != "list" {
		defer timeout.Pause(ctx)() // the server limits the time for each member
	}
	text, _, err := c.Reconfig(ctx, request.Reshape())
	switch {
	case err == nil:
		err = json.Unmarshal([]byte(text), &reply)
	case errors.Is(err, sdk.CodeBadArguments), errors.Is(err, sdk.CodeReconfigDisabled), errors.Is(err, sdk.CodeUnimplemented):
		err = errors.New("no member was asked, because the server is not Grove: name a member with --server")
	case errors.Is(err, sdk.CodeNoAuth) && request.Do == "list":
		err = fmt.Errorf("%w: log in with --user, --token or --auth", err)
	case errors.Is(err, sdk.CodeNoAuth):
		err = fmt.Errorf("%w: only an administrator or a user with the permission 'members' can do this: log in as one with --user or --token", err)
	}
	if err != nil {
		return reply, fmt.Errorf("frontend %s: %w", request.Do, err)
	}
	return reply, nil
}

// frontendNames returns the frontends that any member has.
func frontendNames(ctx context.Context, c *client.Client, _ []string) (names []string) {
	reply, _ := askFrontends(ctx, c, core.FrontendRequest{Do: "list"}) // a shell shows no error
	for _, m := range reply.Members {
		for _, f := range m.Frontends {
			names = append(names, f.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func printFrontends(out *cli.Output, members []core.MemberFrontends) error {
	return out.PrintTable("MEMBER\tNAME\tSTATE\tRESTARTS\tPID\tADDRESS\tPROBLEM", func(row func(...any)) {
		for _, m := range members {
			for _, f := range m.Frontends {
				pid, problem := "-", f.Warning
				if f.PID != 0 {
					pid = fmt.Sprint(f.PID)
				}
				if f.CrashLoop {
					f.State = plugins.CrashLoop
				}
				if f.State != plugins.Running {
					problem = f.LastError
				}
				row(m.Member, f.Name, f.State, f.Restarts, pid, cmp.Or(f.Where, "-"), cmp.Or(problem, "-"))
			}
		}
	})
}

// noteMixedBuilds names, on standard error, the frontends of which the members run different builds.
func noteMixedBuilds(out *cli.Output, members []core.MemberFrontends) {
	probes := make([]doctor.Probe, len(members))
	for i, m := range members {
		probes[i].ID = m.Member
		for _, f := range m.Frontends {
			probes[i].Frontends = append(probes[i].Frontends, doctor.Frontend{Name: f.Name, Build: f.Build})
		}
	}
	for _, line := range doctor.MixedBuilds(probes) {
		fmt.Fprintln(out.Stderr, "note:", line)
	}
}

// printEach returns a printer of one line for each member.
func printEach(describe func(core.MemberFrontends) string) memberPrinter {
	return func(out *cli.Output, members []core.MemberFrontends) error {
		var lines []string
		for _, m := range members {
			if m.Error == "" {
				lines = append(lines, m.Member+": "+describe(m))
			}
		}
		return out.PrintList(lines, nil)
	}
}

func describeRestart(m core.MemberFrontends) string {
	if m.Lacks {
		return "has no such frontend"
	}
	return "restarted"
}

func describeReload(m core.MemberFrontends) string {
	var parts []string
	add := func(verb string, names []string) {
		if len(names) > 0 {
			parts = append(parts, verb+" "+strings.Join(names, ", "))
		}
	}
	add("started", m.Added)
	add("restarted", m.Changed)
	add("stopped", m.Removed)
	return cmp.Or(strings.Join(parts, "; "), "no entry has changed")
}
