// Package survey asks the members of a cluster for their reports, and combines the answers.
//
// A report has only the view of one member. A member that is cut off sees no leader and no other member, although the others
// may serve. So a survey prefers the report of a member that serves, and asks a member before it calls that member down.
//
// Each question has a goroutine, which ends soon after the survey has returned.
package survey

import (
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/sdk"
)

// Result holds what is known about a cluster.
type Result struct {
	Report  *zookeeper.ClusterReport // of the member that knows most
	Server  string                   // the address that sent Report
	Answers []Answer                 // in the order of the questions; nil if a member has only its own view
}

// Answer holds the outcome of the question to one address.
type Answer struct {
	Address string
	Given   bool                     // the user has given the address; otherwise a report has named it
	Member  string                   // the ID of the member that a report expects there, or ""
	Report  *zookeeper.ClusterReport // nil: no answer
	Err     error                    // why not; nil if the survey has stopped waiting
}

// The states of a member.
const (
	Up          = "up"
	Paused      = "paused"
	Empty       = "no data"
	Unreachable = "unreachable" // from the member that has sent the report
	NotServing  = "not serving" // it runs, and reports why it serves no clients
	Down        = "down"
)

// State returns the state of a member of the report.
func (r Result) State(m *zookeeper.MemberReport) string {
	switch {
	case m.Problem == "":
		return Up
	case strings.HasSuffix(m.Problem, sdk.Paused):
		return Paused
	case strings.HasPrefix(m.Problem, "it has no data"):
		return Empty
	case r.Runs(m):
		return Unreachable
	case r.hasAnswered(m), slices.ContainsFunc(replica.Troubles(), func(t replica.Trouble) bool { return t.Error() == m.Problem }):
		return NotServing
	case isTLSFailure(m.Problem), slices.ContainsFunc(r.Refusals(), func(a Answer) bool { return a.Member == m.ID }):
		return Unreachable
	case sdk.IsUnreachable(m.Problem) && (Leader(r.Report) == "" || slices.Contains(r.Unasked(), m.ID)):
		return Unreachable // the silence may be on this side of a network partition
	}
	return Down
}

// Runs reports whether a member has answered itself, and has found nothing wrong with itself.
func (r Result) Runs(m *zookeeper.MemberReport) bool {
	if !r.hasAnswered(m) {
		return false
	}
	self := find(r.ReportOf(m.ID).Members, m.ID)
	return self != nil && self.Problem == ""
}

// hasAnswered reports whether a member has answered itself. A server of another cluster with the same name does not count.
func (r Result) hasAnswered(m *zookeeper.MemberReport) bool {
	return r.ReportOf(m.ID) != nil && !strings.Contains(m.Problem, "another cluster")
}

// Available reports whether a member counts for the quorum. A member that serves does so, even if a link to it is broken.
func (r Result) Available(m *zookeeper.MemberReport) bool {
	return m.Problem == "" || r.Runs(m) && r.ReportOf(m.ID).Problem == "" && !r.IsOtherCluster(r.ReportOf(m.ID))
}

// IsOtherCluster reports whether a server and the member that has sent the report do not count each other as members.
func (r Result) IsOtherCluster(other *zookeeper.ClusterReport) bool {
	return find(other.Members, r.Report.Node) == nil || find(r.Report.Members, other.Node) == nil
}

// ReportOf returns the report that a member has sent itself, or nil.
func (r Result) ReportOf(id string) *zookeeper.ClusterReport {
	for _, a := range r.Answers {
		if a.Report != nil && a.Report.Node == id {
			return a.Report
		}
	}
	return nil
}

// Silent returns the addresses that did not answer.
func (r Result) Silent() (addresses []string) {
	for _, a := range r.Answers {
		if a.Report == nil {
			addresses = append(addresses, a.Address)
		}
	}
	return addresses
}

// ErrNoReport means that a server does not answer the four-letter word memb.
var ErrNoReport = errors.New("the server does not say how its cluster is")

// Refusals returns the answers of servers that run, but have sent no report.
func (r Result) Refusals() []Answer {
	return slices.DeleteFunc(slices.Clone(r.Answers), func(a Answer) bool {
		return a.Err == nil || !isTLSFailure(a.Err.Error()) && (!errors.Is(a.Err, ErrNoReport) || errors.Is(a.Err, io.EOF))
	})
}

// isTLSFailure reports whether the text of an error shows that a server has answered a handshake.
func isTLSFailure(text string) bool {
	return strings.Contains(text, "tls: ") || strings.Contains(text, "x509: ")
}

// Unasked returns the IDs of the members that have a problem, and that the survey may not have asked for lack of an address.
func (r Result) Unasked() (ids []string) {
	for _, m := range r.Report.Members {
		asked := slices.ContainsFunc(r.Answers, func(a Answer) bool { return a.Member == m.ID && a.Report == nil })
		if m.Problem != "" && m.ID != r.Report.Node && !asked && r.ReportOf(m.ID) == nil {
			ids = append(ids, m.ID)
		}
	}
	spare := 0 // the silent addresses that no report names, which may belong to these members
	for _, a := range r.Answers {
		if a.Report == nil && a.Member == "" {
			spare++
		}
	}
	if spare >= len(ids) {
		return nil
	}
	return ids
}

// Leader returns the ID of the leader in a report, or "".
func Leader(report *zookeeper.ClusterReport) string {
	for _, m := range report.Members {
		if m.Leads {
			return m.ID
		}
	}
	return ""
}

func find(members []zookeeper.MemberReport, id string) *zookeeper.MemberReport {
	if i := slices.IndexFunc(members, func(m zookeeper.MemberReport) bool { return m.ID == id }); i >= 0 {
		return &members[i]
	}
	return nil
}

// A rank says how much a report can tell about the cluster.
type rank int

const (
	noAnswer   rank = iota
	noMembers       // the member is retired, or has not joined yet
	notServing      // it may be cut off
	leaderless      // it still serves, but does not reach the leader
	doubtful        // it still serves, but does not reach a majority
	sound
)

func rankOf(report *zookeeper.ClusterReport) rank {
	switch {
	case report == nil:
		return noAnswer
	case report.Problem != "" && len(report.Members) == 0:
		return noMembers
	case report.Problem != "":
		return notServing
	}
	surplus := 0 // of the voters that answer, over the other voters
	for _, m := range report.Members {
		switch {
		case m.Observer:
		case m.Problem == "":
			surplus++
		default:
			surplus--
		}
	}
	switch {
	case len(report.Members) == 0:
	case Leader(report) == "":
		return leaderless
	case surplus <= 0:
		return doubtful
	}
	return sound
}

// IsRetired reports whether a rescue has replaced the cluster of a server. The advice in the problem may differ.
func IsRetired(report *zookeeper.ClusterReport) bool {
	return strings.HasPrefix(report.Problem, "the cluster is retired")
}
