package fsm

import (
	"bytes"
	"strings"

	"github.com/grove-coordination/grove/core/auth/public"
	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

const (
	// maxPrevious limits the previous data of one transaction. A short request can delete gigabytes, which would empty the
	// feed and fit into no frame for a plugin.
	maxPrevious = 8 << 20
	// previousOverhead is counted for each change, so that the limit also holds for a million nodes without data.
	previousOverhead = 32
	// sharedPrevious is the size of a block of the tree. Larger data has its memory to itself, so the feed needs no copy.
	sharedPrevious = 64 << 10
)

// details supplies the feed with the writer and the previous data of one transaction; see feed.Limits.Details. They depend
// only on the log, so all members that know them agree. The zero value leaves both unknown.
type details struct {
	writer *sdk.Writer
	note   *sdk.Note // the feed always keeps it
	room   int       // the bytes that are left for previous data
	spent  int       // the bytes of the previous values of counted subtrees, which the feed always keeps
}

// newDetails returns the details for a transaction. They have only the note if the feed keeps no others.
func (m *Machine) newDetails(by tree.Actor) details {
	if !m.feedLimits.Details {
		return details{note: by.Note.Clone()}
	}
	by.Identities = public.Identities(by.Identities)
	writer := history.Writer(by)
	writer.Address = strings.Clone(writer.Address) // the feed must not keep the log entry alive
	return details{writer: new(writer), note: by.Note.Clone(), room: maxPrevious}
}

// previous returns the data that an effect has replaced or deleted. It returns nil for other effects, or without room.
func (d *details) previous(e *tree.Effect) *sdk.Previous {
	size := previousOverhead + len(e.Before.Data)
	switch {
	case e.Counted != nil && e.Counted.Before.Writes > 0:
		if d.spent += size; d.spent > maxPrevious {
			return nil
		}
	case e.Kind != sdk.Changed && e.Kind != sdk.Deleted, size > d.room:
		return nil
	default:
		d.room -= size
	}
	if len(e.Before.Data) > sharedPrevious {
		return &sdk.Previous{Data: e.Before.Data}
	}
	return &sdk.Previous{Data: bytes.Clone(e.Before.Data)} // the original would keep a whole block of the tree alive
}
