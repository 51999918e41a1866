package subtree

import "fmt"

// maxWarnings limits the warnings that are printed as text.
const maxWarnings = 10

// Notes returns what a command tells its user besides the changes, one line for each.
func (p *Plan) Notes() (notes []string) {
	note := func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }
	if len(p.Ephemerals) > 0 {
		note("%s left out, such as %s: they belong to sessions or leases", count(len(p.Ephemerals), "ephemeral node"), p.Ephemerals[0])
	}
	if len(p.Newer) > 0 {
		note("%s not in the backup, such as %s: --delete deletes them", count(len(p.Newer), "node"), p.Newer[0])
	}
	for _, warning := range p.Warnings[:min(len(p.Warnings), maxWarnings)] {
		note("warning: %s", warning)
	}
	if more := len(p.Warnings) - maxWarnings; more > 0 {
		note("%s more, which --json lists", count(more, "warning"))
	}
	if p.Untried > 0 {
		note("%s not tried, because the server would have to apply earlier ones first", count(p.Untried, "change"))
	}
	return notes
}

// Changes returns the number of steps in words, such as "3 changes".
func (p *Plan) Changes() string { return count(len(p.Steps), "change") }

func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
