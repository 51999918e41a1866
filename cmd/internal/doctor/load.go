package doctor

import "time"

const (
	maxStarved  = 0.25             // fraction of the time
	recentCrowd = 10 * time.Minute // for which a refused client causes a warning
)

// Load says whether a server has enough processor time.
type Load struct {
	Starved     float64   `json:"starved,omitempty"` // the fraction of about the last minute in which it had not
	Refused     int64     `json:"refused,omitempty"` // new connections since its start
	LastRefused time.Time `json:"last_refused,omitzero"`
}

// checkLoad warns if a member lacks processor time, or has turned clients away lately.
func checkLoad(found *Findings, p *Probe) {
	if p.Load.Starved > maxStarved {
		found.warn("processor", "raise its CPU limit, or move other work off its machine",
			"%s lacks CPU time: it waited for a CPU during %.0f %% of the last minute", p.ID, 100*p.Load.Starved)
	}
	if p.Load.Refused > 0 && p.Time.Sub(p.Load.LastRefused) < recentCrowd {
		found.warn("admission", "give it more CPU, or find the clients that keep reconnecting",
			"%s has refused new connections within the last 10 minutes; since its start: %d", p.ID, p.Load.Refused)
	}
}
