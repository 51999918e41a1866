package session

import (
	"github.com/grove-coordination/grove/core/session/sessiontable"
)

// Registration holds what every server knows about a session.
type Registration = sessiontable.Registration

// Table is the replicated table of sessions.
type Table = sessiontable.Table
