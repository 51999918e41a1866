package doctor

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/sdk"
)

// maxLag is the number of log entries that a member may lack without a warning.
const maxLag = 1000

// noData begins the problem of a voter that has lost its data folder.
const noData = "it has no data"

// The states of a member.
const (
	stateUp     = "up"
	statePaused = "paused"
	stateEmpty  = "no data"
	stateDown   = "down"
)

// MemberState names the state of a member that reports this problem, in the words of the findings.
func MemberState(problem string) string {
	switch {
	case problem == "":
		return stateUp
	case strings.HasSuffix(problem, sdk.Paused):
		return statePaused
	case strings.HasPrefix(problem, noData):
		return stateEmpty
	}
	return stateDown
}

// CheckCluster checks a running cluster, from the report of one server and the probes of the members that run. Without
// probes it says only what every client can learn from the four-letter word memb.
func CheckCluster(found *Findings, report *zookeeper.ClusterReport, probes []Probe) {
	if report.Problem != "" {
		found.fail("server", "grove manual troubleshooting", "%s does not serve clients: %s", report.Node, report.Problem)
		if report.Problem == replica.Retired.Error() {
			return // the other checks would advise the operator to repair this cluster
		}
	} else {
		found.ok("server", "%s serves clients", report.Node)
	}
	checkNumbers(found, report)
	CheckFounders(found, report, probes)
	checkMembers(found, report)
	if report.Problem == "" { // otherwise the server may not have applied the level
		checkLevel(found, report)
	}
	first := len(*found)
	checkProbes(found, probes)
	nameUnchecked((*found)[first:], report, probes)
}

// checksOfEachMember lists the checks that say nothing about a member without vitals.
var checksOfEachMember = []string{"clocks", "disk", "integrity", "memory", "files", "frontends", "oidc", "certificates", "encryption", "access", "logins"}

// nameUnchecked adds to each passed check the members that it does not cover.
func nameUnchecked(found Findings, report *zookeeper.ClusterReport, probes []Probe) {
	var unchecked []string
	for _, m := range report.Members {
		if !slices.ContainsFunc(probes, func(p Probe) bool { return p.ID == m.ID && p.Error == "" }) {
			unchecked = append(unchecked, m.ID)
		}
	}
	for i, f := range found {
		if len(unchecked) > 0 && f.State == OK && slices.Contains(checksOfEachMember, f.Check) {
			found[i].Text += " (not checked: " + strings.Join(unchecked, ", ") + ")"
		}
	}
}

// checkMembers checks whether the cluster has a leader, and how close it is to losing its quorum.
func checkMembers(found *Findings, report *zookeeper.ClusterReport) {
	const help = "grove member list"
	voters, running, empty, leader := 0, 0, 0, ""
	for _, m := range report.Members {
		if m.Leads {
			leader = m.ID
		}
		if !m.Observer {
			voters++
			if m.Problem == "" {
				running++
			}
		}
		switch state := MemberState(m.Problem); {
		case state == statePaused:
			found.warn("members", help, "%s has paused", m.ID)
			checkShortages(found, &Probe{ID: m.ID, Vitals: Vitals{Warnings: []string{m.Problem}}})
		case state == stateEmpty:
			empty++
			found.warn("members", "read its log if this lasts", "%s runs, but %s", m.ID, m.Problem)
		case state == stateDown:
			found.warn("members", "start it, or read its log if it runs; if it is lost, replace it, see 'grove manual cluster'",
				"%s is down: %s", m.ID, m.Problem)
		case m.Behind > maxLag:
			found.warn("lag", help, "%s is %d log entries behind", m.ID, m.Behind)
		case m.Observer && m.LastIndex == 0 && m.Behind > 0:
			found.warn("members", "read its log and the leader's if this lasts", "%s has no data yet", m.ID)
		}
	}
	switch majority := voters/2 + 1; {
	case leader == "" && empty > 0 && voters-empty < majority:
		found.fail("quorum", "bring their data back, or restore the cluster: grove manual troubleshooting",
			"%d of %d voters have no data, so no leader can be elected", empty, voters)
	case leader == "" && running < majority:
		found.fail("quorum", "start or repair the other members", "only %d of %d voters are available, and the cluster needs %d", running, voters, majority)
	case leader == "":
		found.fail("quorum", "grove doctor --server with the address of another member", "this server knows no leader")
	case running < majority:
		found.warn("quorum", help, "this member reaches only %d of %d voters, and the leader %s needs %d", running, voters, leader, majority)
	case voters > 2 && running == majority:
		found.warn("quorum", "start or repair the other voters", "only %d of %d voters are available, so one more failure stops the cluster", running, voters)
	default:
		found.ok("quorum", "%s leads, and %d of %d voters run", leader, running, voters)
	}
	if empty > 0 || leader == "" && report.Problem != "" && running == voters { // its list of members may be outdated
		return
	}
	found.okIfNone("members", "all members run")
	if slices.ContainsFunc(report.Members, func(m zookeeper.MemberReport) bool { return m.Problem != "" }) {
		found.okIfNone("lag", "no available member is far behind")
	}
	found.okIfNone("lag", "no member is far behind")
}

// checkNumbers finds members whose names end with the same number, such as the first pods of two StatefulSets.
func checkNumbers(found *Findings, report *zookeeper.ClusterReport) {
	named := make(map[string]string)
	for _, m := range report.Members {
		number := m.ID[len(strings.TrimRight(m.ID, "0123456789")):]
		if other := named[number]; other != "" && number != "" {
			found.warn("members", "replace either member by a member with another number",
				"the names %s and %s end with the same number, so Java clients cannot read /zookeeper/config", other, m.ID)
		}
		named[number] = m.ID
	}
}

// checkLevel checks whether the operator has confirmed an upgrade.
func checkLevel(found *Findings, report *zookeeper.ClusterReport) {
	lowest, who, help := 0, "all members", "grove member upgrade"
	for _, m := range report.Members {
		if m.Level == 0 {
			who, help = "the members that have answered", "grove member upgrade, once all members answer"
		}
		if m.Level > 0 && (lowest == 0 || m.Level < lowest) {
			lowest = m.Level
		}
	}
	if lowest > report.Level && report.Level > 0 {
		found.warn("level", help, "the cluster has feature level %d, and %s support %d", report.Level, who, lowest)
		return
	}
	found.ok("level", "feature level %d", report.Level)
}
