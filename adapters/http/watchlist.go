package http

import (
	"cmp"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

const (
	mostWatches = 1000 // in an answer
	mostParents = 1000 // whose permissions are looked up for an answer
)

// watched is a watch of a client of this server.
type watched struct {
	Path    string `json:"path"`
	Type    string `json:"type"`
	Session string `json:"session"`
}

var watchTypes = map[sdk.WatchType]string{
	sdk.WatchData: "data", sdk.WatchChildren: "children", sdk.WatchPersistent: "persistent", sdk.WatchRecursive: "recursive",
}

// getWatches lists the watches of the clients of this server, by path, as far as the caller may know of the nodes.
func (h *sessions) getWatches(c *call) (any, error) {
	sessions, err := h.all(c)
	if err != nil {
		return nil, err
	}
	seer, err := h.newSeer(c)
	if err != nil {
		return nil, err
	}
	var all []watched
	for i := range sessions {
		for _, w := range sessions[i].Watches {
			if !seer.view.hides(w.Path) {
				all = append(all, watched{w.Path, watchTypes[w.Type], sessionID(sessions[i].ID)})
			}
		}
	}
	slices.SortFunc(all, func(a, b watched) int { return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.Session, b.Session)) })
	answer := struct {
		Total   int       `json:"total"`
		Watches []watched `json:"watches"`
	}{len(all), []watched{}}
	for _, w := range all {
		if len(answer.Watches) == mostWatches || len(seer.answers) >= mostParents {
			break
		}
		may, err := seer.mayList(w.Path)
		if err != nil {
			return nil, err
		}
		if may {
			answer.Watches = append(answer.Watches, w)
		}
	}
	return answer, nil
}
