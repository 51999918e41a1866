package upgradecheck

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core/state/feature"
)

// Name is the check in the findings of this package.
const Name = "upgrade"

// check looks for one kind of step.
type check struct {
	subject string
	guards  bool // it can find a step without which clients are locked out, or data is lost
	run     func(context.Context, *Cluster) (doctor.Findings, error)
}

var checks = []check{
	{"the frontends", true, checkFrontends},
	{"the logins at the etcd port", true, checkEtcdLogins},
	{"the version of the external NATS servers", true, checkNATSVersion},
	{"the users of the external NATS servers", false, checkNATSUsers},
	{"the embedded JetStream", false, checkJetStream},
	{"the clients of /zookeeper/config", false, checkClientAddresses},
	{"the rules", false, checkRules},
	{"the roles", false, checkRoles},
	{"the root", false, checkRoot},
}

// Result holds the findings of all checks.
type Result struct {
	Findings doctor.Findings
	Blocked  bool // a step would lock out clients or lose data, or the check for such a step could not run
}

// IsPending reports whether a cluster serves below the feature level of this program.
func IsPending(report *zookeeper.ClusterReport) bool {
	return report.Problem == "" && report.Level > 0 && report.Level < feature.Newest
}

// Run checks a cluster for which IsPending is true. Each check gets the full timeout of the command.
func Run(ctx context.Context, c *Cluster) (result Result) {
	if c.Report.Level < feature.Floor {
		help := "upgrade to " + feature.FloorRelease + ", follow its upgrade notes, and confirm that upgrade"
		found := problem(help, "the cluster has feature level %d, and a rolling upgrade needs %d", c.Report.Level, feature.Floor)
		return Result{Findings: doctor.Findings{found}, Blocked: true}
	}
	defer timeout.Pause(ctx)()
	for _, check := range checks {
		var found doctor.Findings
		err := timeout.Step(ctx, func(ctx context.Context) (err error) {
			found, err = check.run(ctx, c)
			return err
		})
		if err != nil {
			found = append(found, warning("", "%s could not be checked: %s", check.subject, parse.OneLine(err)))
		}
		result.Findings = append(result.Findings, found...)
		result.Blocked = result.Blocked || found.Worst() == doctor.Problem || err != nil && check.guards
	}
	if !slices.ContainsFunc(result.Findings, func(f doctor.Finding) bool { return f.Check == Name }) {
		result.Findings = append(result.Findings, doctor.Finding{
			Check: Name, State: doctor.OK, Help: "grove manual upgrade-notes",
			Text: "the cluster needs no step for the upgrade, but your programs may",
		})
	}
	return result
}

// warning returns a step that does not block the confirmation.
func warning(help, format string, args ...any) doctor.Finding {
	return doctor.Finding{Check: Name, State: doctor.Warning, Text: fmt.Sprintf(format, args...), Help: help}
}

// problem returns a step without which clients are locked out, or data is lost.
func problem(help, format string, args ...any) doctor.Finding {
	found := warning(help, format, args...)
	found.State = doctor.Problem
	return found
}

// maxNames limits the names in one finding.
const maxNames = 20

func list(names []string) string {
	if more := len(names) - maxNames; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNames], ", "), more)
	}
	return strings.Join(names, ", ")
}
