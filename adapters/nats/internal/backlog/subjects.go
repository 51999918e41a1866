package backlog

import (
	"hash/maphash"
	"maps"

	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
)

// partsPerLimit is the number of steps in which a subjectWindow gives up its messages.
const partsPerLimit = 16

// subjectWindow finds the newest transactions of a backlog whose different subjects fit into a limit of memory.
type subjectWindow struct {
	limit, cost int64
	last        place
	parts       []*part
	newest      map[uint64]*part // that has the subject with this hash
	seed        maphash.Seed
}

// part is a run of transactions.
type part struct {
	after place
	cost  int64 // of the subjects that no later part has
}

func (b *backlog) newSubjectWindow(after place) *subjectWindow {
	return &subjectWindow{limit: b.SubjectBytes, parts: []*part{{after: after}}, newest: map[uint64]*part{}, seed: maphash.MakeSeed()}
}

// start returns the place before the window.
func (w *subjectWindow) start() place { return w.parts[0].after }

// add extends the window by the next message.
func (w *subjectWindow) add(r *record) {
	if w.limit <= 0 {
		return
	}
	current := w.parts[len(w.parts)-1]
	if r.index == 0 && current.cost > w.limit/partsPerLimit {
		current = &part{after: w.last}
		w.parts = append(w.parts, current)
	}
	hash, cost := maphash.String(w.seed, r.subject), publisher.SubjectCost(len(r.subject))
	if former := w.newest[hash]; former != nil {
		former.cost -= cost
	} else {
		w.cost += cost
	}
	w.newest[hash], w.last, current.cost = current, r.place, current.cost+cost
	for w.cost > w.limit && len(w.parts) > 1 {
		oldest := w.parts[0]
		if oldest.cost > 0 {
			maps.DeleteFunc(w.newest, func(_ uint64, p *part) bool { return p == oldest })
		}
		w.parts, w.cost = w.parts[1:], w.cost-oldest.cost
	}
}
