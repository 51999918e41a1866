package http

import (
	"github.com/grove-coordination/grove/sdk"
)

// membersPath is the node that has the members. A caller that can read it can see their state.
const membersPath = sdk.ZooKeeperRoot + "/config"

// members shows the state of the cluster and of this server. Config describes the last four fields.
type members struct {
	host      sdk.Host
	doctor    Doctor
	counters  func() Counters
	frontends func(super bool) any
}

func (h members) routes() []route {
	return []route{
		{"GET /v1/members", "", plain, h.getMembers},
		{"GET /v1/doctor", "", plain, h.getDoctor},
		{"GET /v1/status", "", plain, h.getStatus},
		{"GET /v1/counters", "", plain, h.getCounters},
		{"GET /v1/frontends", "", plain, h.getFrontends},
	}
}

// member is a member of the cluster as this server sees it.
type member struct {
	ID        string `json:"id"`
	Peer      string `json:"peer"`
	Clients   string `json:"clients,omitempty"`
	Observer  bool   `json:"observer"`
	Leader    bool   `json:"leader"`
	LastIndex uint64 `json:"last_index"` // of its log
	Behind    uint64 `json:"behind"`     // entries of the log that it lacks
	Waits     bool   `json:"waits"`      // for its vote
	Problem   string `json:"problem,omitempty"`

	UpToDate bool    `json:"up_to_date"` // it has answered, takes part, and has the whole log
	Version  string  `json:"version"`    // "" if it is not known
	DiskFree *uint64 `json:"disk_free_bytes,omitempty"`
}

// getMembers answers also while the server serves no sessions, and then leaves out the versions and the disks.
// A caller whose login the server cannot check gets no addresses either.
func (h members) getMembers(c *call) (any, error) {
	audience, err := h.audience(c)
	if err != nil {
		return nil, err
	}
	var vitals map[string]Vitals
	if h.doctor != nil && audience != Public {
		vitals = h.doctor.Vitals(c.ctx)
	}
	states := h.host.MemberStates(c.ctx)
	members := []member{}
	for _, m := range states {
		if c.unchecked {
			m.Addr, m.Clients = "", ""
		}
		if c.unchecked && m.Problem != "" { // the text can have an address
			m.Problem = "unavailable"
		}
		var v Vitals
		if m.Problem == "" { // otherwise the vitals are from before the failure
			v = vitals[m.ID]
		}
		members = append(members, member{
			ID: m.ID, Peer: m.Addr, Clients: m.Clients, Observer: m.Observer, Leader: m.Leads, LastIndex: m.LastIndex, Behind: m.Behind,
			Waits: m.Waits, Problem: m.Problem, UpToDate: m.Problem == "" && m.Behind == 0, Version: v.Version, DiskFree: v.DiskFree,
		})
	}
	return map[string]any{"members": members}, nil
}

// getStatus answers also while the server serves no sessions, so that the caller learns why.
func (h members) getStatus(c *call) (any, error) {
	s, err := h.host.Status(c.ctx)
	return struct {
		Node       string   `json:"node"`
		Role       sdk.Role `json:"role"`
		Leader     string   `json:"leader"` // "" for none known
		Serving    bool     `json:"serving"`
		Why        string   `json:"why,omitempty"` // it does not serve
		Warnings   []string `json:"warnings"`
		Zxid       int64    `json:"zxid"`
		Nodes      int64    `json:"nodes"`
		Ephemerals int64    `json:"ephemerals"`
		DataSize   int64    `json:"data_size"`
		Sessions   int64    `json:"sessions"`
		Watches    int64    `json:"watches"`
	}{
		s.NodeID, s.Role, s.Leader, s.Serving, s.Why, append([]string{}, s.Warnings...), s.Zxid, s.Nodes, s.Ephemerals, s.DataSize,
		s.Sessions, s.Watches,
	}, err
}
