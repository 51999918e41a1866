package http

import (
	"context"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// membersPath is the node that has the members. A caller that can read it can see their state.
const membersPath = sdk.ZooKeeperRoot + "/config"

// members shows the state of the cluster and of this server. Config describes the last four fields.
type members struct {
	host      sdk.Host
	doctor    Doctor
	findings  func(context.Context, []sdk.Identity) []Finding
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

func (h members) getMembers(c *call) (any, error) {
	if _, err := c.do(sdk.Op{Kind: sdk.OpGetData, Path: membersPath}); err != nil {
		return nil, err
	}
	var vitals map[string]Vitals
	if h.doctor != nil {
		vitals = h.doctor.Vitals(c.ctx)
	}
	states := sdk.Complete(h.host).MemberStates(c.ctx)
	if states == nil {
		return nil, answered(sdk.CodeUnimplemented, "")
	}
	members := []member{}
	for _, m := range states {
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

// Counters are what a server has done since its start. A client computes rates from two of them with the same Started.
type Counters struct {
	Started int64 `json:"started"` // milliseconds since 1970
	Uptime  int64 `json:"uptime"`  // milliseconds, by a clock that never jumps
	Writes  int64 `json:"writes"`  // of the whole cluster, which this server has applied
	Reads   int64 `json:"reads"`

	// The requests of this server's ZooKeeper clients, and the time that they took together.
	ReadLatency  Latency `json:"read_latency"`
	WriteLatency Latency `json:"write_latency"`
}

// Latency is the time that some requests took.
type Latency struct {
	Count  int64 `json:"count"`
	Micros int64 `json:"micros"`
}

// getCounters needs no session, like getStatus.
func (h members) getCounters(*call) (any, error) { return h.counters(), nil }

// getFrontends answers with the plugin processes of this server, if the caller may see the members.
func (h members) getFrontends(c *call) (any, error) {
	if _, err := c.do(sdk.Op{Kind: sdk.OpGetData, Path: membersPath}); err != nil {
		return nil, err
	}
	trusted, err := hasRight(c, access.RightMembers)
	return map[string]any{"frontends": h.frontends(trusted)}, err
}

// Doctor examines the cluster. Many goroutines call it at once, and every open console does so every few seconds, so it
// should share one examination among them.
type Doctor interface {
	// Findings returns the results of the checks of "grove doctor" that an audience may see.
	Findings(ctx context.Context, audience Audience) []Finding
	// Vitals returns the version and the disk space of the members that have answered, by their IDs.
	Vitals(ctx context.Context) map[string]Vitals
}

// Audience says how much a caller may learn about the cluster.
type Audience int

// The audiences, from the least to the most trusted.
const (
	Public    Audience = iota // learns only what the four-letter word memb tells every client
	Reader                    // may read the members; gets no text that can quote paths, data or passwords
	Superuser                 // learns everything
)

// Finding holds the result of one check.
type Finding struct {
	Check string `json:"check"`
	State string `json:"state"` // ok, warning or problem
	Text  string `json:"text"`
	Help  string `json:"help"` // a command or a step that shows more or repairs it; may be empty
}

// Vitals holds what a member says about itself.
type Vitals struct {
	Version  string
	DiskFree *uint64 // in bytes; nil if it is not known
}

// getDoctor answers also while the server serves no sessions, when an operator needs it most.
func (h members) getDoctor(c *call) (any, error) {
	if h.doctor == nil {
		return nil, answered(sdk.CodeUnimplemented, "")
	}
	audience, err := h.audience(c)
	if err != nil {
		return nil, err
	}
	return map[string]any{"findings": append([]Finding{}, h.findingsFor(c, audience)...)}, nil
}

// findingsFor returns the findings that the caller may see.
func (h members) findingsFor(c *call, audience Audience) []Finding {
	if audience != Reader || h.findings == nil {
		return h.doctor.Findings(c.ctx, audience)
	}
	who, _ := c.identities() // after an error the doctor hides all names
	return h.findings(c.ctx, who)
}

// audience returns how much the caller may learn, or an error if it may not read the members. A server that opens no session
// cannot check that permission, so it treats every caller as the audience Public.
func (h members) audience(c *call) (Audience, error) {
	if !h.serving(c) {
		return Public, nil
	}
	super := false
	_, err := c.do(sdk.Op{Kind: sdk.OpGetData, Path: membersPath})
	if err == nil {
		super, err = mayLearnAll(c)
	}
	switch {
	case err != nil && h.serving(c):
		return Public, err
	case err != nil:
		return Public, nil
	case super:
		return Superuser, nil
	}
	return Reader, nil
}

// mayLearnAll reports whether the caller may read the messages of frontends and validators, which can quote any space.
func mayLearnAll(c *call) (bool, error) {
	me, err := standingOf(c)
	if err != nil || !slices.Contains(me.Rights, access.RightMembers) || !slices.Contains(me.Rights, access.RightRules) {
		return false, err
	}
	view, err := viewOf(c)
	return !view.partial, err
}

func (h members) serving(c *call) bool {
	status, err := h.host.Status(c.ctx)
	return err == nil && status.Serving
}
