package doctor

import "github.com/grove-coordination/grove/plugins"

// natsFrontend names the built-in publisher, which has a check of its own.
const natsFrontend = "nats"

// checkFrontends reports the frontends of a member that do not serve, crash again and again, or warn of a fault.
func checkFrontends(found *Findings, p *Probe) {
	for _, f := range p.Frontends {
		switch isNATS := f.Name == natsFrontend; {
		case f.State != plugins.Running && isNATS:
			found.fail("nats", "read the log of this member", "%s publishes nothing to NATS (%s): %s", p.ID, f.State, f.LastError)
		case f.State != plugins.Running:
			found.fail("frontends", "read the log of this member", "%s: the frontend %s does not serve (%s): %s", p.ID, f.Name, f.State, f.LastError)
		case f.CrashLoop:
			check := "frontends"
			if isNATS {
				check = "nats"
			}
			found.fail(check, "read the log of this member", "%s: the frontend %s is in a crash loop: %s", p.ID, f.Name, f.LastError)
		case f.Warning != "" && isNATS:
			found.warn("nats", "grove nats status", "%s: %s", p.ID, f.Warning)
		case f.Warning != "":
			found.warn("frontends", "read the log of this member", "%s: the frontend %s warns: %s", p.ID, f.Name, f.Warning)
		}
	}
}

// confirmFrontends records the checks of the frontends as passed, if a member has such frontends and none has a finding.
func confirmFrontends(found *Findings, probes []Probe) {
	for i := range probes {
		for _, f := range probes[i].Frontends {
			if f.Name == natsFrontend {
				found.okIfNone("nats", "changes are published")
			} else {
				found.okIfNone("frontends", "all frontends run")
			}
		}
	}
}
