package http

import (
	_ "embed" // for the description

	"github.com/grove-coordination/grove/sdk"
)

// membersPath is the node that has the members. A caller that can read it can see their state.
const membersPath = sdk.ZooKeeperRoot + "/config"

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

func (c *call) getMembers() (any, error) {
	if err := c.parameters(); err != nil {
		return nil, err
	}
	if _, err := c.do(sdk.Op{Kind: sdk.OpGetData, Path: membersPath}); err != nil {
		return nil, err
	}
	surveyor, ok := c.host.(sdk.Surveyor)
	if !ok {
		return nil, answered(sdk.CodeUnimplemented, "")
	}
	var vitals map[string]Vitals
	if c.cfg.Doctor != nil {
		vitals = c.cfg.Doctor.Vitals(c.ctx)
	}
	members := []member{}
	for _, m := range surveyor.MemberStates(c.ctx) {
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
func (c *call) getStatus() (any, error) {
	if err := c.parameters(); err != nil {
		return nil, err
	}
	s, err := c.host.Status(c.ctx)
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

//go:embed openapi.json
var description []byte

func (c *call) describe() (any, error) {
	c.w.Header().Set("Content-Type", "application/json")
	if _, err := c.w.Write(description); err != nil {
		c.log.Debug("the client did not read the whole answer", "error", err)
	}
	return nil, nil
}
