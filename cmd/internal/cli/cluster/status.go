package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/cmd/internal/doctor/survey"
)

// maxStatusFindings keeps the text of 'grove status' on one screen.
const maxStatusFindings = 6

// surveyHelp describes where a command gets the states of the members.
const surveyHelp = "The command prefers the report of a member that serves clients. If the first server does not serve, the command asks\n" +
	"every address in --server, and every address that those servers know. A member that is unreachable may still be running."

func statusCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the health, the leader and the members of the cluster on one screen", Args: cli.RangeArgs(0, 0),
		Long: "Show the health, the leader and the members of the cluster. The command works for every account, and also without a\n" +
			"quorum. LAG is the number of log entries that a member lacks.\n\n" + surveyHelp + "\n\n" +
			fmt.Sprintf("Up to %d problems and warnings of 'grove doctor' follow. --json prints all of them.\n\n", maxStatusFindings) +
			"Exit status: 0 there is no problem, but there may be warnings, 4 there is a problem, 1 the checks could not be made,\n" +
			"2 wrong usage.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			var found doctor.Findings
			view, probes, err := checkCluster(cmd.Context(), env, &found)
			if err != nil {
				return cli.Fail(err)
			}
			status := summarize(view, probes, found)
			if err := env.Out.Print(status.text(), status); err != nil || status.Health != doctor.Problem {
				return cli.Fail(err)
			}
			return &cli.ExitError{Err: errors.New("the cluster has a problem"), Status: exitProblem}
		},
	}
}

// clusterStatus holds what 'grove status' prints.
type clusterStatus struct {
	Health     string          `json:"health"` // the worst state of the findings
	ReportedBy string          `json:"reported_by"`
	Leader     string          `json:"leader,omitempty"`
	Voters     int             `json:"voters"`
	VotersUp   int             `json:"voters_up"`
	Quorum     int             `json:"quorum"`
	LastBackup time.Time       `json:"last_backup,omitzero"`
	Members    []memberStatus  `json:"members"`
	Findings   doctor.Findings `json:"findings"`            // the problems, then the warnings
	NoAnswer   []string        `json:"no_answer,omitempty"` // the addresses that the command has asked in vain
}

// memberStatus adds the vitals of a member to its row of 'grove member list'. They are missing if the probe has failed.
type memberStatus struct {
	memberRow
	Uptime   *int64  `json:"uptime_seconds,omitempty"`
	DiskFree *uint64 `json:"disk_free_bytes,omitempty"`
}

// summarize reduces the results of checkCluster to a status.
func summarize(view survey.Result, probes []doctor.Probe, found doctor.Findings) *clusterStatus {
	report := view.Report
	s := &clusterStatus{Health: found.Worst(), ReportedBy: report.Node, Members: []memberStatus{}, Findings: doctor.Findings{}}
	s.NoAnswer = view.Silent()
	for i := range report.Members {
		s.addMember(view, &report.Members[i], probes)
	}
	s.Quorum = s.Voters/2 + 1
	for _, state := range []string{doctor.Problem, doctor.Warning} {
		for _, f := range found {
			if f.State == state {
				s.Findings = append(s.Findings, f)
			}
		}
	}
	return s
}

func (s *clusterStatus) addMember(view survey.Result, m *zookeeper.MemberReport, probes []doctor.Probe) {
	if m.Leads {
		s.Leader = m.ID
	}
	if !m.Observer {
		s.Voters++
		if view.Available(m) {
			s.VotersUp++
		}
	}
	member := memberStatus{memberRow: rowFromReport(view, m)}
	if i := slices.IndexFunc(probes, func(p doctor.Probe) bool { return p.ID == m.ID }); i >= 0 {
		p := &probes[i]
		member.Version, member.DiskFree = p.Version, p.DiskFree
		if !p.Started.IsZero() {
			member.Uptime = new(int64(p.Time.Sub(p.Started).Seconds()))
		}
		if p.LastBackup.After(s.LastBackup) {
			s.LastBackup = p.LastBackup
		}
	}
	s.Members = append(s.Members, member)
}

// text returns the status without a final newline.
func (s *clusterStatus) text() string {
	backup := "none known"
	if !s.LastBackup.IsZero() {
		backup = s.LastBackup.UTC().Format(time.RFC3339)
	}
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "health:\t%s (reported by %s)\n", s.Health, s.ReportedBy)
	fmt.Fprintf(table, "leader:\t%s\n", cmp.Or(s.Leader, "none known"))
	fmt.Fprintf(table, "voters:\t%d of %d up, and a quorum needs %d\n", s.VotersUp, s.Voters, s.Quorum)
	if len(s.NoAnswer) > 0 {
		fmt.Fprintf(table, "no answer:\t%s\n", strings.Join(s.NoAnswer, ", "))
	}
	fmt.Fprintf(table, "last backup:\t%s\n", backup)
	fmt.Fprintln(table, "\nMEMBER\tROLE\tSTATE\tADDRESS\tLAG\tUPTIME\tDISK FREE\tVERSION")
	for i := range s.Members {
		fmt.Fprintln(table, strings.Join(s.Members[i].cells(s.Leader != ""), "\t"))
	}
	s.writeFindings(table)
	_ = table.Flush() // a strings.Builder cannot fail
	return strings.TrimSpace(text.String())
}

func (s *clusterStatus) writeFindings(table io.Writer) {
	if len(s.Findings) == 0 {
		return
	}
	fmt.Fprintln(table)
	for _, f := range s.Findings[:min(len(s.Findings), maxStatusFindings)] {
		fmt.Fprintf(table, "%s\t%s\t%s\n", f.State, f.Check, f.Text)
	}
	if more := len(s.Findings) - maxStatusFindings; more > 0 {
		fmt.Fprintf(table, "and %d more\n", more)
	}
	fmt.Fprintln(table, "'grove doctor' lists all checks, with advice.")
}

// cells returns the row of a member. A dash stands for a value that is not known.
func (m *memberStatus) cells(hasLeader bool) []string {
	role, lag, uptime, disk := m.Role, "-", "-", "-"
	switch {
	case m.Leads:
		role = "leader"
	case m.Waits:
		role = "joining"
	}
	if m.Problem == "" && hasLeader {
		lag = fmt.Sprint(m.Behind)
	}
	if m.Uptime != nil {
		uptime = formatUptime(time.Duration(*m.Uptime) * time.Second)
	}
	if m.DiskFree != nil {
		disk = fmt.Sprintf("%.1f GiB", float64(*m.DiskFree)/(1<<30))
	}
	state := m.condition
	if m.UnreachableFrom != "" {
		state += " from " + m.UnreachableFrom
	}
	return []string{m.ID, role, state, cmp.Or(m.Clients, "-"), lag, uptime, disk, cmp.Or(m.Version, "-")}
}

func formatUptime(d time.Duration) string {
	if hours := int(d.Hours()); hours >= 24 {
		return fmt.Sprintf("%dd%dh", hours/24, hours%24)
	}
	return d.String()
}
