package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/cmd/internal/doctor/survey"
	"github.com/grove-coordination/grove/core/state/roster"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

func memberListCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "Print the members of the cluster, with their roles, addresses and states", Args: cli.RangeArgs(0, 0),
		Long: "Print the members of the cluster. The last column says which one leads, which ones are down and why, and how many\n" +
			"entries of the log a member lacks. The command also works without a quorum. The members' versions follow on\n" +
			"standard error, if the admin port answers.\n\n" + surveyHelp,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), env.Conn.Timeout)
			defer cancel()
			var view survey.Result
			err := env.Conn.AwaitStart(ctx, cli.IsUnreachable, func() (err error) {
				view, err = env.Conn.Examine(ctx)
				return err
			})
			if env.Conn.Retries() && cli.IsUnreachable(err) { // a session would take as long again
				return cli.Fail(err)
			}
			report := view.Report
			if err == nil && len(report.Members) == 0 && report.Problem != "" { // a session would wait in vain
				return cli.Fail(errors.New(cli.NotServingReason(report)))
			}
			if err != nil || len(report.Members) == 0 || report.Members[0].Peer == "" {
				return env.Action(func(ctx context.Context, c *client.Client, _ []string) error { return listFromConfigNode(ctx, env, c) })(cmd, args)
			}
			rows, versions := make([]memberRow, len(report.Members)), fetchVersions(ctx, env, view)
			for i := range report.Members {
				rows[i] = rowFromReport(view, &report.Members[i])
				rows[i].Leads = rows[i].Leads && len(rows) > 1 // a single member is not shown as the leader
				rows[i].Version = versions[rows[i].ID]
			}
			if err := printMembers(env.Out, rows); err != nil || env.Out.JSON {
				return cli.Fail(err)
			}
			printRemarks(env.Out.Stderr, view)
			printVersions(env.Out.Stderr, rows)
			return nil
		},
	}
}

// printRemarks prints what the table lacks: the servers that do not serve, the silent addresses, and the feature level.
func printRemarks(w io.Writer, view survey.Result) {
	if why := cli.NotServingReason(view.Report); why != "" {
		fmt.Fprintln(w, why)
	}
	var found doctor.Findings
	doctor.CheckOtherServers(&found, view)
	for _, f := range found {
		fmt.Fprintln(w, f.Text)
	}
	if silent := view.Silent(); len(silent) > 0 {
		fmt.Fprintln(w, "no answer from", strings.Join(silent, ", "))
	}
	if view.Report.Problem == "" {
		fmt.Fprintln(w, levelsFromReport(view.Report))
	}
}

// listFromConfigNode lists the members in /zookeeper/config, for ZooKeeper or a report without addresses. It cannot tell
// their states, except which one leads.
func listFromConfigNode(ctx context.Context, env *cli.Env, c *client.Client) error {
	text, _, err := c.Get(ctx, membersPath)
	if err != nil {
		return err
	}
	members, err := roster.Parse(string(text))
	if err != nil {
		return err
	}
	rows, leads := memberRows(ctx, env.Conn, members), findLeader(ctx, env.Conn, members)
	if leads == "" && len(members) > 1 { // the node usually has no client addresses
		leads = reportedLeader(ctx, env.Conn)
	}
	for i := range rows {
		rows[i].Leads = rows[i].Leads || rows[i].ID == leads
	}
	if err := printMembers(env.Out, rows); err != nil {
		return err
	}
	if levels, err := fetchFeatureLevels(ctx, env.Conn); err == nil && !env.Out.JSON {
		fmt.Fprintln(env.Out.Stderr, levels)
	}
	return nil
}

// memberRow holds one member as the list prints it, in text or JSON.
type memberRow struct {
	ID        string `json:"id"`
	Role      string `json:"role"`
	Peer      string `json:"peer"`
	Clients   string `json:"clients,omitempty"`
	Leads     bool   `json:"leads,omitempty"`
	LastIndex uint64 `json:"last_index,omitempty"` // last index of the member's log
	Behind    uint64 `json:"behind,omitempty"`     // number of log entries that it lacks
	Problem   string `json:"problem,omitempty"`    // why it is down or unreachable
	Waits     bool   `json:"waits,omitempty"`      // it is an observer that becomes a voter once it has the log

	UnreachableFrom string `json:"unreachable_from,omitempty"` // the member that reports the problem, if this member may be running
	Version         string `json:"version,omitempty"`          // missing if the admin port has not answered

	condition string // see survey.Result.State
}

func rowFromReport(view survey.Result, m *zookeeper.MemberReport) memberRow {
	row := memberRow{ID: m.ID, Role: roleName(m.Observer), Peer: m.Peer, Clients: m.Clients, Leads: m.Leads,
		LastIndex: m.LastIndex, Behind: m.Behind, Problem: m.Problem, Waits: m.Waits, condition: view.State(m)}
	if row.condition == survey.Unreachable {
		row.UnreachableFrom = view.Report.Node
	}
	return row
}

func roleName(observer bool) string {
	if observer {
		return "observer"
	}
	return "voter"
}

// memberRows converts members to rows. It takes the client addresses that /zookeeper/config lacks from the cluster report.
func memberRows(ctx context.Context, conn *cli.Connection, members []sdk.Member) []memberRow {
	clients := make(map[string]string)
	if report, _, err := conn.ClusterReport(ctx); err == nil {
		for _, m := range report.Members {
			clients[m.ID] = m.Clients
		}
	}
	rows := make([]memberRow, len(members))
	for i, m := range members {
		rows[i] = memberRow{ID: m.ID, Role: roleName(m.Observer), Peer: m.Addr, Clients: cmp.Or(m.Clients, clients[m.ID])}
	}
	return rows
}

// state returns the last column of the list, or "" for a follower that has the whole log.
func (m *memberRow) state() string {
	switch {
	case m.Waits && m.Problem != "":
		return "waits for its vote: " + m.Problem
	case m.Waits:
		return "waits for its vote"
	case m.UnreachableFrom != "":
		return "unreachable from " + m.UnreachableFrom + ": " + m.Problem
	case m.condition == survey.NotServing:
		return "not serving: " + m.Problem
	case m.Problem != "":
		return "down: " + m.Problem
	case m.Leads:
		return "leads"
	case m.Behind > 0:
		return fmt.Sprintf("%d log entries behind", m.Behind)
	}
	return ""
}

// printMembers prints the members as a table, or as JSON.
func printMembers(out *cli.Output, rows []memberRow) error {
	if out.JSON {
		return out.PrintJSON(rows)
	}
	width := 0 // the table does not align a column across lines that end before it
	for _, m := range rows {
		width = max(width, len(m.Clients))
	}
	table := tabwriter.NewWriter(out.Stdout, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "ID\tROLE\tPEERS\tCLIENTS")
	for _, m := range rows {
		line := []string{m.ID, m.Role, m.Peer, m.Clients}
		if state := m.state(); state != "" {
			line[3] = fmt.Sprintf("%-*s", width, cmp.Or(m.Clients, "-")) // so that the state is always the fifth column
			line = append(line, state)
		}
		fmt.Fprintln(table, strings.Join(line, "\t"))
	}
	return table.Flush()
}
