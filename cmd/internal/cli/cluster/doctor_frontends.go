package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/plugins"
)

const (
	natsFrontend  = "nats"          // the name of the built-in publisher, which has a check of its own
	frontendGrace = 3 * time.Second // how long the doctor waits for a frontend that is starting
)

// awaitFrontends returns the states of a member's frontends when none is starting any more, or after frontendGrace. A server
// serves clients a moment before its frontends do, and that is no problem.
func awaitFrontends(ctx context.Context, admin string, states []cli.FrontendStatus) []cli.FrontendStatus {
	grace := frontendGrace
	if deadline, ok := ctx.Deadline(); ok {
		grace = min(grace, time.Until(deadline)/2) // other checks follow
	}
	ctx, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	for slices.ContainsFunc(states, func(f cli.FrontendStatus) bool { return f.State == plugins.Starting }) {
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
		}
		var s cli.ServerStatus
		if ctx.Err() != nil || cli.GetJSON(ctx, admin, "/status", &s) != nil {
			break
		}
		states = s.Frontends
	}
	return states
}

// checkFrontends reports the frontends of a member that do not serve, crash again and again, or warn of a fault.
func checkFrontends(found *findings, p *probe) {
	for _, f := range p.frontends {
		switch isNATS := f.Name == natsFrontend; {
		case f.State != plugins.Running && isNATS:
			found.fail("nats", "read the log of this member", "%s publishes nothing to NATS (%s): %s", p.id, f.State, f.LastError)
		case f.State != plugins.Running:
			found.fail("frontends", "read the log of this member", "%s: the frontend %s does not serve (%s): %s", p.id, f.Name, f.State, f.LastError)
		case f.CrashLoop:
			check := "frontends"
			if isNATS {
				check = "nats"
			}
			found.fail(check, "read the log of this member", "%s: the frontend %s is in a crash loop: %s", p.id, f.Name, f.LastError)
		case f.Warning != "" && isNATS:
			found.warn("nats", "grove nats status", "%s: %s", p.id, f.Warning)
		case f.Warning != "":
			found.warn("frontends", "read the log of this member", "%s: the frontend %s warns: %s", p.id, f.Name, f.Warning)
		}
	}
}

// confirmFrontends records the checks of the frontends as passed, if a member has such frontends and none has a finding.
func confirmFrontends(found *findings, probes []probe) {
	for i := range probes {
		for _, f := range probes[i].frontends {
			if f.Name == natsFrontend {
				found.okIfNone("nats", "changes are published")
			} else {
				found.okIfNone("frontends", "all frontends run")
			}
		}
	}
}
