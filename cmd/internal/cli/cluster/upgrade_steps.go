package cluster

import (
	"context"
	"errors"
	"slices"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/cmd/internal/doctor/survey"
	"github.com/grove-coordination/grove/cmd/internal/doctor/upgradecheck"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk/client"
)

// diagnose runs the checks of checkCluster, and those of an upgrade that is not confirmed. It reports whether the latter
// block the confirmation.
func diagnose(ctx context.Context, env *cli.Env, found *doctor.Findings) (blocked bool, err error) {
	view, probes, err := checkCluster(ctx, env, found)
	if err != nil || !upgradecheck.IsPending(view.Report) {
		return false, err
	}
	ctx, cancel := timeout.With(ctx, env.Conn.Timeout)
	defer cancel()
	source := upgradeSource{env: env, view: view}
	defer source.close()
	result := upgradecheck.Run(ctx, &upgradecheck.Cluster{
		Report: view.Report, Server: view.Server, Probes: probes, Session: source.session, Page: source.page,
	})
	*found = append(*found, result.Findings...)
	return result.Blocked, nil
}

// checkBeforeConfirming prints the warnings and problems of 'grove doctor', and fails if the upgrade needs a step.
func checkBeforeConfirming(ctx context.Context, env *cli.Env) error {
	defer timeout.Pause(ctx)()
	var found doctor.Findings
	blocked, err := diagnose(ctx, env, &found)
	for _, f := range found {
		if f.State != doctor.OK && f.Check != "level" { // this command is the help of that finding
			env.Out.Notef("%s: %s", f.State, withHelp(f))
		}
	}
	if blocked {
		return errors.New("the upgrade is not confirmed, because it may lock out clients or lose data: " +
			"resolve the findings above, or add --force")
	}
	return err
}

// upgradeSource gives the checks of an upgrade a session and the admin ports.
type upgradeSource struct {
	env  *cli.Env
	view survey.Result

	opened  *client.Client
	openErr error
}

// session opens a session at its first call.
func (s *upgradeSource) session(ctx context.Context) (*client.Client, error) {
	if s.opened != nil || s.openErr != nil {
		return s.opened, s.openErr
	}
	config, err := s.env.Conn.ClientConfig()
	if err == nil {
		s.opened, err = s.env.Conn.Dial(ctx, config)
	}
	s.openErr = err
	return s.opened, err
}

func (s *upgradeSource) close() {
	if s.opened != nil {
		_ = s.opened.Close() // otherwise the session expires
	}
}

func (s *upgradeSource) page(ctx context.Context, member, path string, into any) (err error) {
	p, report := newProber(s.env, s.view), s.view.Report
	address := p.admin(ctx)
	if member == report.Node {
		err = p.reach(ctx, address, report)
	} else {
		i := slices.IndexFunc(report.Members, func(m zookeeper.MemberReport) bool { return m.ID == member })
		address, err = s.env.Admin.LocateMember(ctx, report, s.view.Server, report.Members[i])
	}
	if err != nil {
		return err
	}
	return s.env.Admin.GetJSON(ctx, address, path, into)
}
