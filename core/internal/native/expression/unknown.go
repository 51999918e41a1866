package expression

import (
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Unknown names the facts that a scan lacks about the past write that it judges. They spread through an expression as
// absent data does, but are not null. So an expression refuses the write only if it is false whatever they were.
type Unknown struct{ Caller, Old, New bool }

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
