package soak

import (
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/tools/soak/teams"
)

// WholeSummary has the results of the checks that Config.Whole adds.
type WholeSummary struct {
	Checks                  map[teams.Check]teams.Result
	PeakMemory, MemoryLimit int64 // bytes of one server with its frontends
	Gaps                    int64 // that the teams' consumers have got
}

// wholeChecks describes the checks, in the order of the summary.
var wholeChecks = []struct {
	name    teams.Check
	failure string // follows "1 of 2"
	always  bool   // a run fails if it has never made the check
}{
	{teams.Writes, "reads lacked the last acknowledged write", true},
	{teams.Privacy, "reads and events showed the value of another team, or a private one", true},
	{teams.Watchers, "waits for a change ended in silence", true},
	{teams.Streams, "writes reached a consumer after it had missed one without a gap", true},
	{teams.Places, "writes reached a consumer after later writes", true},
	{teams.Rules, "writes and values evaded the module, the defaults or a quota", true},
	{teams.Sums, "updates of mirrors had another sum than the rule allows, or never came", true},
	{teams.Logins, "ended passwords and tokens could still write", false},
	{teams.Restores, "checks of a second restore found numbers or a member of the first", false},
	{teams.Digests, "comparisons found members with different data", false},
	{teams.Panics, "logs have a panic", true},
	{teams.Memory, "measurements found a server above its memory limit", true},
	{teams.RemovedSpace, "removed spaces showed their earlier values", false},
	{teams.RemovedAuthor, "rules refused a valid write after their author was removed", false},
	{teams.CrowdSessions, "sessions of the crowd were lost", false},
	{teams.CrowdConnections, "connections that the crowd lost were at a member that kept running", false},
	{teams.CrowdWrites, "writes of the crowd were refused, lost or applied twice", false},
}

// summarize adds the results to the summary of a run on so many nodes.
func (w *whole) summarize(s *Summary, nodes int) {
	if err := w.readLogs(); err != nil {
		s.NotChecked = append(s.NotChecked, fmt.Sprintf("the logs: %v", err))
	}
	s.Whole = &WholeSummary{Checks: w.report.Results(), PeakMemory: w.memory.peak.Load(), MemoryLimit: w.memory.limit, Gaps: w.teams.Gaps.Load()}
	for _, check := range wholeChecks {
		if (check.always || check.name == teams.Digests && nodes > 1) && s.Whole.Checks[check.name].Made == 0 {
			s.NotChecked = append(s.NotChecked, string(check.name))
		}
	}
	if s.Locks.Etcd == 0 && s.Took >= leasesNeed {
		s.NotChecked = append(s.NotChecked, "etcd's locks, because no client got one")
	}
}

// hasTeamGaps reports whether a team's consumer has got a gap, although no space was removed.
func (s *Summary) hasTeamGaps() bool {
	return s.Whole != nil && s.Whole.Gaps > 0 && s.Faults[newSpace.label()] == 0
}

// err names the first check that has failed. W may be nil.
func (w *WholeSummary) err() error {
	if w == nil {
		return nil
	}
	for _, check := range wholeChecks {
		if result := w.Checks[check.name]; result.Failed > 0 {
			return fmt.Errorf("%d of %d %s", result.Failed, result.Made, check.failure)
		}
	}
	return nil
}

// print writes a line for each check that was made.
func (w *WholeSummary) print(out *strings.Builder) {
	for _, check := range wholeChecks {
		result := w.Checks[check.name]
		if result.Made == 0 {
			continue
		}
		fmt.Fprintf(out, "%-13s %d of %d %s", check.name, result.Failed, result.Made, check.failure)
		switch check.name {
		case teams.Memory:
			fmt.Fprintf(out, "; the peak was %d of %d MiB", w.PeakMemory>>20, w.MemoryLimit>>20)
		case teams.Streams:
			fmt.Fprintf(out, "; they got %d gaps", w.Gaps)
		}
		out.WriteByte('\n')
		printFindings(out, result.Examples)
	}
}
