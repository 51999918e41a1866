package session

import "github.com/grove-coordination/grove/sdk"

// What things take on average, with what belongs to them, in bytes.
const (
	nameBytes    = 40  // a name in a list of children
	entryBytes   = 64  // an entry of an ACL, or an identity
	statBytes    = 72  // an sdk.Stat
	resultBytes  = 160 // the outcome of one operation of a multi
	messageBytes = 320 // a message in the outbox
	opBytes      = 256 // an operation that waits
)

// size returns about how much memory a message keeps alive: data and paths as they are, the rest by its number.
func size(m *sdk.Message) int {
	r := &m.Result
	n := len(r.Data) + nameBytes*len(r.Children) + entryBytes*(len(r.ACL)+len(r.Who)) + resultBytes*len(r.Multi) + r.Keys.Size()
	if n += len(r.Path); m.Event != nil {
		n += len(m.Event.Path)
	}
	n += warningsSize(r.Warnings) + detailsSize(r.Details)
	for i := range r.ACL {
		n += len(r.ACL[i].Identity.ID)
	}
	for i := range r.Multi {
		n += len(r.Multi[i].Path) + len(r.Multi[i].Data) + nameBytes*len(r.Multi[i].Children) + detailsSize(r.Multi[i].Details)
	}
	return n
}

func detailsSize(details *sdk.ChildDetails) (n int) {
	if details == nil {
		return 0
	}
	for _, data := range details.Data {
		n += nameBytes + len(data)
	}
	return n + statBytes*len(details.Stats)
}

// weight is about how much a write that waits keeps alive: its record, and the outcomes of its operations.
func weight(record []byte, ops int) int { return opBytes + len(record) + resultBytes*ops }
