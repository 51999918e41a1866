package expression

import (
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Unknown names the facts that a scan lacks about the past write that it judges. They spread through an expression as
// absent data does, but are not null. So an expression refuses the write only if it is false whatever they were.
type Unknown struct{ Caller, Old, New bool }

// errUnknown is the value of an unknown fact.
var errUnknown = fmt.Errorf("%w", errAbsent)

// failsWhateverIsUnknown returns a failing check and its problem if the checks cannot all hold, whatever the unknown facts
// are. Otherwise it returns nil. It considers either the checks that warn or the others.
func failsWhateverIsUnknown(v *variables, checks []*check, warnings bool) (*check, string) {
	if v.unknown == (Unknown{}) {
		return nil, ""
	}
	var tried []*check
	var programs []branchProgram
	for _, c := range checks {
		if c.warn == warnings && (c.fields == nil || !c.fields.unchanged(v)) {
			tried, programs = append(tried, c), append(programs, c.branches)
		}
	}
	index, problem := failsInEveryBranch(programs, v, &v.tank)
	if index < 0 {
		return nil, ""
	}
	return tried[index], problem
}

// unknownOf asks the listener of a write what is unknown. On a server, nothing is.
func unknownOf(write *sdk.Write) Unknown {
	if l, ok := write.Listener.(interface{ Unknown() Unknown }); ok {
		return l.Unknown()
	}
	return Unknown{}
}

// hides reports whether the value of a variable is unknown.
func (u Unknown) hides(variable string) bool {
	if u == (Unknown{}) {
		return false
	}
	variable = strings.TrimPrefix(variable, nullable)
	return u.Caller && variable == "caller" || u.Old && strings.HasPrefix(variable, "old") || u.New && strings.HasPrefix(variable, "new")
}
