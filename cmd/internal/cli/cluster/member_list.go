package cluster

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/core/roster"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

func memberList(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "Print the members of the cluster: which one leads, which are down or behind", Args: cli.RangeArgs(0, 0),
		Long: "Print the members of the cluster. The last column says which one leads, which ones are down and why, and how many\n" +
			"entries of the log a member lacks. The server at --server asks the others, also when the cluster has no leader.",
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), env.Conn.Timeout)
			defer cancel()
			report, _, err := env.Conn.ClusterReport(ctx)
			if err != nil || len(report.Members) == 0 || report.Members[0].Peer == "" {
				return env.Action(func(ctx context.Context, k *client.Client, _ []string) error { return listBySession(ctx, env, k) })(cmd, args)
			}
			shown := make([]memberShown, len(report.Members))
			for i := range report.Members {
				shown[i] = memberOf(&report.Members[i])
				shown[i].Leads = shown[i].Leads && len(shown) > 1 // a member alone leads no others
			}
			if err := showMembers(env.Out, shown); err != nil || env.Out.JSON {
				return cli.Fail(err)
			}
			if why := cli.NotServingReason(report); why != "" {
				fmt.Fprintln(env.Out.Stderr, why)
			} else if report.Level > 0 {
				fmt.Fprintln(env.Out.Stderr, levelsOf(report))
			}
			return nil
		},
	}
}

// listBySession lists the members in /zookeeper/config, for a server that does not say how its cluster is. Of their states
// it shows only which one leads.
func listBySession(ctx context.Context, env *cli.Env, k *client.Client) error {
	text, _, err := k.Get(ctx, membersPath)
	if err != nil {
		return err
	}
	members, err := roster.Parse(string(text))
	if err != nil {
		return err
	}
	shown, leads := membersOf(ctx, env.Conn, members), findLeader(ctx, env.Conn, members)
	for i := range shown {
		shown[i].Leads = shown[i].Leads || shown[i].ID == leads
	}
	if err := showMembers(env.Out, shown); err != nil {
		return err
	}
	if levels, err := fetchFeatureLevels(ctx, env.Conn); err == nil && !env.Out.JSON {
		fmt.Fprintln(env.Out.Stderr, levels)
	}
	return nil
}

// memberShown is a member as --json prints it.
type memberShown struct {
	ID        string `json:"id"`
	Role      string `json:"role"`
	Peer      string `json:"peer"`
	Clients   string `json:"clients,omitempty"`
	Leads     bool   `json:"leads,omitempty"`
	LastIndex uint64 `json:"last_index,omitempty"` // of the member's log
	Behind    uint64 `json:"behind,omitempty"`     // entries that it lacks
	Problem   string `json:"problem,omitempty"`    // why it is down
	Waits     bool   `json:"waits,omitempty"`      // it is an observer until it has the log, and then a voter
}

func memberOf(m *zookeeper.MemberReport) memberShown {
	return memberShown{ID: m.ID, Role: roleOf(m.Observer), Peer: m.Peer, Clients: m.Clients, Leads: m.Leads,
		LastIndex: m.LastIndex, Behind: m.Behind, Problem: m.Problem, Waits: m.Waits}
}

func roleOf(observer bool) string {
	if observer {
		return "observer"
	}
	return "voter"
}

// membersOf are members as they are printed. /zookeeper/config has only addresses for clients that are configured, so the
// server is asked for the others.
func membersOf(ctx context.Context, conn *cli.Connection, members []sdk.Member) []memberShown {
	clients := make(map[string]string)
	if report, _, err := conn.ClusterReport(ctx); err == nil {
		for _, m := range report.Members {
			clients[m.ID] = m.Clients
		}
	}
	shown := make([]memberShown, len(members))
	for i, m := range members {
		shown[i] = memberShown{ID: m.ID, Role: roleOf(m.Observer), Peer: m.Addr, Clients: cmp.Or(m.Clients, clients[m.ID])}
	}
	return shown
}

// state is the last column of the list; "" for a member that follows the leader and has the whole log.
func (m *memberShown) state() string {
	switch {
	case m.Waits && m.Problem != "":
		return "waits for its vote: " + m.Problem
	case m.Waits:
		return "waits for its vote"
	case m.Problem != "":
		return "down: " + m.Problem
	case m.Leads:
		return "leads"
	case m.Behind > 0:
		return fmt.Sprintf("%d log entries behind", m.Behind)
	}
	return ""
}

// showMembers prints the members.
func showMembers(out *cli.Output, shown []memberShown) error {
	if out.JSON {
		return out.PrintJSON(shown)
	}
	width := 0 // the table does not align a column across lines that end before it
	for _, m := range shown {
		width = max(width, len(m.Clients))
	}
	table := tabwriter.NewWriter(out.Stdout, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "ID\tROLE\tPEERS\tCLIENTS")
	for _, m := range shown {
		line := []string{m.ID, m.Role, m.Peer, m.Clients}
		if state := m.state(); state != "" {
			line[3] = fmt.Sprintf("%-*s", width, cmp.Or(m.Clients, "-")) // so that the state is always the fifth column
			line = append(line, state)
		}
		fmt.Fprintln(table, strings.Join(line, "\t"))
	}
	return table.Flush()
}
