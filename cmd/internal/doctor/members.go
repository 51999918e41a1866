package doctor

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/doctor/survey"
)

// checkLinks is the advice for members that run, but do not reach each other in time.
const checkLinks = "check the network between their peer ports; distant members need longer timeouts, see 'grove manual sites'"

// maxLag is the number of log entries that a member may lack without a warning.
const maxLag = 1000

// CheckOtherServers checks the servers that have answered besides the source of the report. A server that does not serve
// is a problem only if the user has given no server that does.
func CheckOtherServers(found *Findings, view survey.Result) {
	const help = "grove manual troubleshooting"
	served := slices.ContainsFunc(view.Answers, func(a survey.Answer) bool { return a.Given && a.Report != nil && a.Report.Problem == "" })
	for _, a := range view.Answers {
		if a.Report == nil || a.Report != view.ReportOf(a.Report.Node) || a.Report.Node == view.Report.Node {
			continue
		}
		switch why := whyNotServing(view, a.Report); {
		case why == "" && view.IsOtherCluster(a.Report):
			found.fail("server", "stop one of the clusters: grove manual rescue", "two clusters serve clients: that of %s at %s, and that of %s at %s",
				view.Report.Node, view.Server, a.Report.Node, a.Address)
		case why == "":
		case a.Given && !served:
			found.fail("server", help, "%s does not serve clients: %s", a.Report.Node, why)
		default:
			found.warn("server", help, "%s does not serve clients: %s", a.Report.Node, why)
		}
	}
}

// whyNotServing returns why a server of a survey serves no clients, or "". A member that is cut off does not know that the
// others have a leader, so its own reason would mislead.
func whyNotServing(view survey.Result, server *zookeeper.ClusterReport) string {
	leader := survey.Leader(view.Report)
	if leader != "" && view.Report.Problem == "" && !view.IsOtherCluster(server) && survey.Leader(server) == "" &&
		strings.Contains(server.Problem, "no leader") {
		return "it is cut off from the leader " + leader
	}
	return server.Problem
}

// checkMembers checks each member, and the quorum.
func checkMembers(found *Findings, view survey.Result) {
	const help = "grove member list"
	report := view.Report
	for _, m := range report.Members {
		switch state := view.State(&m); {
		case state == survey.Paused:
			found.warn("members", help, "%s has paused", m.ID)
			checkShortages(found, &Probe{ID: m.ID, Vitals: Vitals{Warnings: []string{m.Problem}}})
		case state == survey.Empty:
			found.warn("members", "read its log if this lasts", "%s runs, but %s", m.ID, m.Problem)
		case state == survey.Unreachable && view.Runs(&m):
			found.warn("members", checkLinks, "%s runs, but is unreachable from %s: %s", m.ID, report.Node, m.Problem)
		case state == survey.Unreachable:
			found.warn("members", "check whether it runs, and the network to it", "%s is unreachable from %s: %s", m.ID, report.Node, m.Problem)
		case state == survey.NotServing:
			found.warn("members", "grove manual troubleshooting", "%s runs, but takes no part: %s", m.ID, m.Problem)
		case state == survey.Down:
			found.warn("members", "start it, or read its log if it runs; if it is lost, replace it, see 'grove manual cluster'",
				"%s is down: %s", m.ID, m.Problem)
		case m.Behind > maxLag:
			found.warn("lag", help, "%s is %d log entries behind", m.ID, m.Behind)
		case m.Observer && m.LastIndex == 0 && m.Behind > 0:
			found.warn("members", "read its log and the leader's if this lasts", "%s has no data yet", m.ID)
		}
	}
	voters := countVoters(view)
	checkQuorum(found, view, voters)
	if voters.empty > 0 || survey.Leader(report) == "" && report.Problem != "" && voters.available == voters.all {
		return // its list of members may be outdated
	}
	found.okIfNone("members", "all members run")
	if slices.ContainsFunc(report.Members, func(m zookeeper.MemberReport) bool { return m.Problem != "" }) {
		found.okIfNone("lag", "no available member is far behind")
	}
	found.okIfNone("lag", "no member is far behind")
}

// voterCounts holds the numbers of voters in each condition.
type voterCounts struct {
	all, available int
	running        int // available, or cut off
	empty          int
	unknown        int // unreachable, and silent to the survey
}

func countVoters(view survey.Result) (count voterCounts) {
	for _, m := range view.Report.Members {
		if m.Observer {
			continue
		}
		count.all++
		if view.Available(&m) {
			count.available++
		}
		switch state := view.State(&m); {
		case state == survey.Up, state == survey.Unreachable && view.Runs(&m):
			count.running++
		case state == survey.Unreachable:
			count.unknown++
		case state == survey.Empty:
			count.empty++
		}
	}
	return count
}

// checkQuorum checks whether the cluster has a leader, and how close it is to losing its quorum. It says "no quorum" only if
// the survey has asked every absent member.
func checkQuorum(found *Findings, view survey.Result, voters voterCounts) {
	const askAll = "run 'grove status' with the addresses of all members, from where the clients are"
	node, leader, majority := view.Report.Node, survey.Leader(view.Report), voters.all/2+1
	silent := ""
	if addresses := view.Silent(); len(addresses) > 0 {
		silent = "; no answer from " + strings.Join(addresses, ", ")
	}
	switch refusals := view.Refusals(); {
	case leader == "" && len(refusals) > 0:
		found.fail("quorum", "the others may still serve: correct that error, and "+askAll,
			"%s knows no leader, and the server at %s runs, but cannot be asked: %v", node, refusals[0].Address, refusals[0].Err)
	case leader == "" && voters.empty > 0 && voters.all-voters.empty < majority:
		found.fail("quorum", "bring their data back, or see 'grove manual rescue'",
			"%d of %d voters have no data, so no leader can be elected", voters.empty, voters.all)
	case leader == "" && voters.running < majority && len(view.Unasked()) > 0:
		found.fail("quorum", "the others may still serve: "+askAll,
			"%s reaches only %d of %d voters, and knows no leader%s", node, voters.available, voters.all, silent)
	case leader == "" && voters.running < majority && voters.unknown > 0:
		found.fail("quorum", "behind a network partition the others may still serve: check their machines",
			"no quorum within reach: only %d of %d voters answer, and the cluster needs %d%s", voters.running, voters.all, majority, silent)
	case leader == "" && voters.running < majority:
		found.fail("quorum", "start or repair the other members",
			"no quorum: only %d of %d voters are available, and the cluster needs %d%s", voters.running, voters.all, majority, silent)
	case leader == "" && view.Answers == nil:
		found.fail("quorum", askAll, "this server knows no leader")
	case leader == "":
		found.fail("quorum", "if this lasts, "+checkLinks,
			"%d of %d voters run, but no member that answers knows a leader%s", voters.running, voters.all, silent)
	case voters.available < majority:
		found.warn("quorum", "grove member list", "this member reaches only %d of %d voters, and the leader %s needs %d",
			voters.available, voters.all, leader, majority)
	case voters.all > 2 && voters.available == majority:
		found.warn("quorum", "start or repair the other voters",
			"only %d of %d voters are available, so one more failure stops the cluster%s", voters.available, voters.all, silent)
	default:
		found.ok("quorum", "%s leads, and %d of %d voters run", leader, voters.available, voters.all)
	}
}
