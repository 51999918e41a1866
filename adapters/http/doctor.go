package http

import (
	"context"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Doctor examines the cluster. Many goroutines call it at once, and every open console does so every few seconds, so it
// should share one examination among them.
type Doctor interface {
	// Findings returns the results of the checks of "grove doctor" that an audience may see. For a Reader they can
	// name what belongs to the identities who.
	Findings(ctx context.Context, audience Audience, who []sdk.Identity) []Finding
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
	var who []sdk.Identity
	if audience == Reader {
		who, _ = c.identities() // after an error the doctor hides all names
	}
	return map[string]any{"findings": append([]Finding{}, h.doctor.Findings(c.ctx, audience, who)...)}, nil
}

// audience returns how much the caller may learn, or an error if it may not read the members. A server that opens no session
// cannot check that permission, so it treats every caller as the audience Public.
func (h members) audience(c *call) (Audience, error) {
	if c.unchecked || !serving(c) {
		return Public, nil
	}
	super := false
	_, err := c.do(sdk.Op{Kind: sdk.OpGetData, Path: membersPath})
	if err == nil {
		super, err = mayLearnAll(c)
	}
	switch {
	case err != nil && serving(c):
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

func serving(c *call) bool {
	status, err := c.callers.host.Status(c.ctx)
	return err == nil && status.Serving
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
