package doctor

import (
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/spool"
)

// recentDrop is how long a dropped line causes a warning.
const recentDrop = time.Hour

// Logs says how the logs of a server fare.
type Logs struct {
	Server spool.State `json:"server,omitzero"`
	Audit  spool.State `json:"audit,omitzero"`
}

// Problems returns a sentence for each log that cannot be written now.
func (l Logs) Problems() (problems []string) {
	if l.Server.Problem != "" {
		problems = append(problems, "the log cannot be written: "+l.Server.Problem)
	}
	if l.Audit.Problem != "" {
		problems = append(problems, "the audit log cannot be written: "+l.Audit.Problem)
	}
	return problems
}

// checkLogs warns if a member cannot write one of its logs, or has dropped lines lately.
func checkLogs(found *Findings, p *Probe) {
	for _, log := range []struct {
		name, help string
		spool.State
	}{
		{"log", "check the program or the disk that takes its standard error", p.Logs.Server},
		{"audit log", "check the file of log.audit, and its disk or reader", p.Logs.Audit},
	} {
		switch {
		case log.Problem != "":
			found.warn("logs", log.help, "%s cannot write its %s: %s; dropped lines: %d", p.ID, log.name, log.Problem, log.Dropped)
		case log.Dropped > 0 && p.Time.Sub(log.LastDrop) < recentDrop:
			found.warn("logs", log.help, "%s has dropped lines of its %s within the last hour; since its start: %d", p.ID, log.name, log.Dropped)
		}
	}
}
