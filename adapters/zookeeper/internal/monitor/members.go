package monitor

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// levelTimeout is how long the other members may take to report their feature levels. It is short, because monitoring
// programs wait for the answer too.
const levelTimeout = 500 * time.Millisecond

// ClusterReport is the answer to the four-letter word memb, as JSON on one line. ZooKeeper does not have this word. 'grove
// member list' prints the report, and other commands learn from it where the server has its admin port. The word is always
// answered, also without a quorum. If conf is not allowed, the report has no addresses.
type ClusterReport struct {
	Node     string         `json:"node"`               // the ID of the server that answers
	Instance string         `json:"instance,omitempty"` // name of its process, which is in /status on the admin port too
	Admin    string         `json:"admin,omitempty"`    // address where its admin port listens
	Level    int            `json:"level,omitempty"`    // feature level of the cluster
	Problem  string         `json:"problem,omitempty"`  // why the server does not serve
	Members  []MemberReport `json:"members"`            // sorted by ID
}

// MemberReport describes a member in a ClusterReport.
type MemberReport struct {
	ID        string `json:"id"`
	Observer  bool   `json:"observer,omitempty"`
	Leads     bool   `json:"leads,omitempty"`
	Peer      string `json:"peer,omitempty"`
	Clients   string `json:"clients,omitempty"`
	LastIndex uint64 `json:"last_index,omitempty"`
	Behind    uint64 `json:"behind,omitempty"`
	Level     int    `json:"level,omitempty"` // newest feature level that it supports; 0: not known
	Problem   string `json:"problem,omitempty"`
	Waits     bool   `json:"waits,omitempty"` // it waits to become a voter
}

// memb writes the ClusterReport.
func (r *report) memb() {
	answer := ClusterReport{Node: r.status.NodeID, Instance: r.cfg.About.Instance, Level: r.levels.Cluster, Problem: r.status.Why, Members: []MemberReport{}}
	if r.cfg.Words["conf"] {
		answer.Admin = r.cfg.About.Admin
	}
	for _, s := range r.states {
		m := MemberReport{ID: s.ID, Observer: s.Observer, Leads: s.Leads, LastIndex: s.LastIndex, Behind: s.Behind,
			Level: r.levels.Members[s.ID], Problem: s.Problem, Waits: s.Waits}
		if r.cfg.Words["conf"] {
			m.Peer, m.Clients = s.Addr, s.Clients
		}
		answer.Members = append(answer.Members, m)
	}
	text, err := json.Marshal(answer)
	if err != nil {
		panic("a report of texts and numbers as JSON: " + err.Error())
	}
	r.line("%s", text)
}

// fetchLevels asks the members for their feature levels, if the host can.
func (r *report) fetchLevels(ctx context.Context, host sdk.Host) {
	if leveler, ok := host.(sdk.Leveler); ok {
		ctx, cancel := context.WithTimeout(ctx, levelTimeout)
		defer cancel()
		r.levels = leveler.FeatureLevels(ctx)
	}
}

// fetchMembers asks the members for their states and feature levels, if the host can.
func (r *report) fetchMembers(ctx context.Context, host sdk.Host) {
	var asking sync.WaitGroup
	defer asking.Wait()
	asking.Go(func() { r.fetchLevels(ctx, host) })
	if surveyor, ok := host.(sdk.Surveyor); ok {
		r.states = surveyor.MemberStates(ctx)
	}
}
