package doctor

import (
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
)

// startTime is how long after the start of a member the frontends may be starting without a problem.
const startTime = time.Minute

// JustStarted reports whether a member has started within startTime. The frontends of all members may have waited for it,
// because they need a quorum.
func JustStarted(probes []Probe) bool {
	return slices.ContainsFunc(probes, func(p Probe) bool { return p.Error == "" && p.Time.Sub(p.Started) < startTime })
}

// natsFrontend names the built-in publisher, which has a check of its own.
const natsFrontend = "nats"

// checkFrontends reports the frontends of a member that do not serve, crash again and again, warn of a fault, or lack
// their sandbox.
func checkFrontends(found *Findings, p *Probe, justStarted bool) {
	for _, f := range p.Frontends {
		check, isNATS := "frontends", f.Name == natsFrontend
		if isNATS {
			check = "nats"
		}
		switch {
		case f.State != plugins.Running && refusedToken(f.LastError):
			found.fail(check, "put a new token into that file, on each member", "%s: the frontend %s cannot log in: %s", p.ID, f.Name, f.LastError)
		case f.State == plugins.Starting && justStarted:
			found.warn(check, "check again in a minute", "%s: the frontend %s is still starting: %s", p.ID, f.Name, f.LastError)
		case f.State != plugins.Running && isNATS:
			found.fail("nats", "read the log of this member", "%s publishes nothing to NATS (%s): %s", p.ID, f.State, f.LastError)
		case f.State != plugins.Running:
			found.fail("frontends", "read the log of this member", "%s: the frontend %s does not serve (%s): %s", p.ID, f.Name, f.State, f.LastError)
		case f.CrashLoop:
			found.fail(check, "read the log of this member", "%s: the frontend %s is in a crash loop: %s", p.ID, f.Name, f.LastError)
		case f.Warning != "" && isNATS:
			found.warn("nats", "grove nats status", "%s: %s", p.ID, f.Warning)
		case f.Warning != "":
			found.warn("frontends", "read the log of this member", "%s: the frontend %s warns: %s", p.ID, f.Name, f.Warning)
		}
		if f.Unconfined != "" {
			found.warn("frontends", "run the member on a system that can confine it, or add 'trusted: true' to its entry",
				"%s: the frontend %s is not confined: %s", p.ID, f.Name, f.Unconfined)
		}
	}
}

// refusedToken reports whether the error of a NATS publisher says that the token in its file is wrong or has ended.
func refusedToken(err string) bool {
	return strings.Contains(err, "token: ") && strings.Contains(err, sdk.CodeAuthFailed.Error())
}

// confirmFrontends records the checks of the frontends as passed, if a member has such frontends and none has a finding.
func confirmFrontends(found *Findings, probes []Probe) {
	for i := range probes {
		for _, f := range probes[i].Frontends {
			switch {
			case f.Name == natsFrontend && f.Resting:
				found.okIfNone("nats", "NATS is ready, and publishes changes whenever it has subscribers")
			case f.Name == natsFrontend:
				found.okIfNone("nats", "changes are published")
			default:
				found.okIfNone("frontends", "all frontends run%s", trustedFrontends(probes))
			}
		}
	}
}

// trustedFrontends returns the end of a sentence that names the frontends whose entries turn the sandbox off, or "".
func trustedFrontends(probes []Probe) string {
	var names []string
	for i := range probes {
		for _, f := range probes[i].Frontends {
			if f.Trusted && !slices.Contains(names, f.Name) {
				names = append(names, f.Name)
			}
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "; trusted, and so without a sandbox: " + strings.Join(names, ", ")
}
