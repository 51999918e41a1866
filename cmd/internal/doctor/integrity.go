package doctor

import "slices"

// Integrity says which damage a server has found in its log and its snapshots since its start.
type Integrity struct {
	Found      uint64   `json:"found"`
	Last       string   `json:"last,omitempty"`
	Unrepaired []string `json:"unrepaired,omitempty"`
}

// checkIntegrity reports damage that is still there as a problem. It warns of repaired damage until the member restarts,
// because a disk that has changed a byte may do it again.
func checkIntegrity(found *Findings, p *Probe) {
	const help = "check the disk of this member, see 'grove manual integrity'"
	switch damage := p.Integrity; {
	case damage == nil || damage.Found == 0 && len(damage.Unrepaired) == 0:
	case len(damage.Unrepaired) > 0:
		found.fail("integrity", help, "%s has not repaired its data directory yet: %s", p.ID, damage.Unrepaired[0])
	default:
		found.warn("integrity", help, "%s has repaired damage in its data directory (%d since its start): %s", p.ID, damage.Found, damage.Last)
	}
}

// confirmIntegrity records the check as passed, if it has no finding and every member checks its files.
func confirmIntegrity(found *Findings, probes []Probe) {
	if !slices.ContainsFunc(probes, func(p Probe) bool { return p.Integrity == nil }) {
		found.okIfNone("integrity", "no member has found damage in its log or its snapshots")
	}
}

// ChangeLog says what has gone wrong with the change log on a server's disk since its start.
type ChangeLog struct {
	Failure string `json:"failure,omitempty"` // why it is not written now
	Holes   uint64 `json:"holes,omitempty"`

	Revisions string `json:"revisions,omitempty"` // why the earlier revisions of etcd's keys are not written now
}

// checkChangeLog reports a change log that is not written as a problem, and warns of an earlier hole.
func checkChangeLog(found *Findings, p *Probe) {
	const help = "check the disk of this member, see 'grove manual history-reference'"
	switch log := p.ChangeLog; {
	case log.Failure != "":
		found.fail("disk", help, "%s cannot write its change log: %s", p.ID, log.Failure)
	case log.Revisions != "":
		found.fail("disk", "check the disk of this member", "%s cannot write the earlier revisions of etcd's keys: %s", p.ID, log.Revisions)
	case log.Holes > 0:
		found.warn("disk", help, "%s has lost older changes, because it could not write its change log in time (%d since its start)", p.ID, log.Holes)
	}
}
