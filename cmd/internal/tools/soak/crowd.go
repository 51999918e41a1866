package soak

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/grove-coordination/grove/cmd/internal/tools/soak/teams"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

const (
	crowdRoot        = "/crowd"
	crowdAccounts    = 10
	crowdSessionTime = 10 * time.Second
	crowdRecovery    = 2 * time.Minute // bounds the wait for all sessions, at the start and after a fault
	crowdOpening     = 16              // sessions that open at once; nothing limits those that reconnect
	crowdProbes      = 256             // sessions that awaitRecovery asks at once
)

// disruption says what a fault may take from the crowd.
type disruption int

const (
	maySessionsEnd disruption = iota // the crowd only has to come back
	mayDisconnectAll
	mayDisconnectOwn // the clients of the fault's node
	mayDisconnectNone
)

// allowance is what the crowd may lose from the start of one fault to the start of the next.
type allowance struct {
	disruption
	node  string // the ID of the fault's node
	fault string // for findings
}

// CrowdSummary has the measurements of the crowd. Its checks are in WholeSummary.
type CrowdSummary struct {
	Sessions  int
	WriteRate float64 // acknowledged writes a second, from when all sessions were open
}

// crowd is many sessions with TLS and passwords, which share a steady write load.
type crowd struct {
	report  *teams.Report
	era     *atomic.Int64     // see trial.era
	nodes   map[string]string // the IDs, by the address for clients
	clients []*crowdClient
	rate    int           // Config.WriteRate
	opening chan struct{} // has an element for each session that opens
	allowed atomic.Pointer[allowance]
	writes  atomic.Int64 // acknowledged since complete

	complete time.Time // when all sessions were first open; only the goroutine of the faults uses it
}

// setUpCrowd makes the accounts of the crowd, and its node with a rule.
func setUpCrowd(t *trial) (*crowd, error) {
	c := &crowd{report: &t.whole.report, era: &t.era, nodes: make(map[string]string), rate: t.cfg.WriteRate,
		opening: make(chan struct{}, crowdOpening)}
	c.allowed.Store(&allowance{disruption: mayDisconnectNone, fault: "the start"})
	commands := [][]string{
		{"create", "--acl", teams.OpenACL, crowdRoot},
		{"validator", "install", "crowd", "--module", t.whole.teams.ModuleFile(), "--reads", "none", "--path", crowdRoot + "/*"},
	}
	var logins []client.Credential
	for i := range crowdAccounts {
		user, password := fmt.Sprint("crowd", i+1), rand.Text()
		commands = append(commands, []string{"user", "add", user, "--password", password})
		logins = append(logins, client.Credential{Scheme: sdk.SchemeAccount, Secret: []byte(user + ":" + password)})
	}
	for _, args := range commands {
		_, err := t.whole.administer(args...)
		if err != nil {
			return nil, err
		}
	}
	for _, n := range t.nodes {
		c.nodes[n.ZooKeeper] = n.ID
	}
	for i := range t.cfg.Crowd {
		c.clients = append(c.clients, &crowdClient{crowd: c, config: client.Config{Servers: t.clients(0).Servers,
			Timeout: crowdSessionTime, Auth: []client.Credential{logins[i%crowdAccounts]}, Dial: t.whole.dialWithoutCertificate}})
	}
	return c, nil
}

// start runs the clients until ctx ends.
func (c *crowd) start(ctx context.Context, running *sync.WaitGroup) {
	for _, k := range c.clients {
		running.Go(func() { k.run(ctx) })
	}
}

// expect tells the crowd of the fault that begins.
func (c *crowd) expect(kind fault, n *node) {
	c.allowed.Store(&allowance{disruption: kind.disruption, node: n.ID, fault: kind.label() + " of " + n.ID})
}

// noteDisconnect judges the loss of a connection to an address.
func (c *crowd) noteDisconnect(address string) {
	allowed, at := c.allowed.Load(), c.nodes[address]
	if allowed.disruption >= mayDisconnectOwn {
		c.report.Note(teams.CrowdConnections, allowed.disruption == mayDisconnectOwn && at == allowed.node,
			"a client of %s lost its connection after %s", at, allowed.fault)
	}
}

// noteLoss fails a check, unless the present fault may end sessions.
func (c *crowd) noteLoss(check teams.Check, session int64, err error) {
	allowed := c.allowed.Load()
	if allowed.disruption != maySessionsEnd {
		c.report.Note(check, false, "session %#x after %s: %v", session, allowed.fault, err)
	}
}

// awaitRecovery waits until a server has answered each client. It returns nil early if ctx ends.
func (c *crowd) awaitRecovery(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, crowdRecovery)
	defer cancel()
	var probes errgroup.Group
	probes.SetLimit(crowdProbes)
	for _, k := range c.clients {
		probes.Go(func() error { return k.probe(limited) })
	}
	err := probes.Wait()
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("a client of the crowd has not worked for %v: %w", crowdRecovery, err)
	}
	if c.complete.IsZero() {
		c.complete = time.Now()
		c.writes.Store(0)
	}
	return nil
}

// summarize adds the measurements of clients that were stopped at a time.
func (c *crowd) summarize(s *Summary, stopped time.Time) {
	s.Crowd = &CrowdSummary{Sessions: len(c.clients), WriteRate: float64(c.writes.Load()) / stopped.Sub(c.complete).Seconds()}
	if s.Crowd.WriteRate < float64(c.rate)/2 {
		s.NotChecked = append(s.NotChecked, fmt.Sprintf("a load of %d writes a second, because the crowd has reached less than half of it", c.rate))
	}
}
