package session

import (
	"io"

	"github.com/grove-coordination/grove/core/internal/sessiontable"
)

// Registration holds what every server knows about a session.
type Registration = sessiontable.Registration

// Table is the replicated table of sessions.
type Table = sessiontable.Table

// NewTable returns an empty table.
func NewTable() *Table { return sessiontable.NewTable() }

// LoadTable reads what Table.Save wrote.
func LoadTable(r io.Reader) (*Table, error) { return sessiontable.LoadTable(r) }
