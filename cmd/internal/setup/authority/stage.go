package authority

import "fmt"

// Stage is a stage of the rotation of a CA. The files of each stage work together with those of the stage before, so
// members and clients can get them in any order.
type Stage string

// The stages, in their order.
const (
	Trust Stage = "trust" // both CAs are trusted, and the old CA signs
	Issue Stage = "issue" // both CAs are trusted, and the new CA signs
	Drop  Stage = "drop"  // only one CA is trusted, as before a rotation
)

// Next returns the stage that follows.
func (s Stage) Next() Stage { return map[Stage]Stage{Trust: Issue, Issue: Drop, Drop: Trust}[s] }

// CheckAfter returns an error unless the stage repeats or follows the last one.
func (s Stage) CheckAfter(last Stage) error {
	if s != last && s != last.Next() {
		return fmt.Errorf("the next stage is %s, and not %s", last.Next(), s)
	}
	return nil
}
