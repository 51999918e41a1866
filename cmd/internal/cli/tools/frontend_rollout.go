package tools

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

// sendInTurn sends a request. It splits a restart of all members into a request for each member, and stops at the first
// restart that fails. It reports and skips a member that is down, which says nothing about the new program.
func sendInTurn(request core.FrontendRequest, send func(core.FrontendRequest) (core.FrontendReply, error)) (core.FrontendReply, error) {
	if request.Do != "restart" || request.Member != "" {
		return send(request)
	}
	all, err := send(core.FrontendRequest{Do: "list"})
	if errors.Is(err, sdk.CodeNoAuth) || len(all.Members) == 1 {
		return send(request) // so that the server audits a refused restart
	}
	if err != nil {
		return all, err
	}
	var failures, lacking []string
	stopped := false
	for i, listed := range all.Members {
		m := core.MemberFrontends{Member: listed.Member, Error: listed.Error}
		if stopped {
			m.Error = "not restarted"
		} else if m.Error == "" {
			request.Member = m.Member
			switch reply, err := send(request); {
			case errors.Is(err, sdk.CodeNoAuth) && i == 0:
				return reply, err
			case err != nil:
				m.Error = err.Error()
			case len(reply.Members) == 0:
				m.Error = reply.Error
			default:
				m = reply.Members[0]
			}
			stopped = m.Error != ""
		}
		all.Members[i] = m
		if m.Error != "" {
			failures = append(failures, m.Member+": "+m.Error)
		} else if m.Lacks {
			lacking = append(lacking, m.Member)
		}
	}
	if !stopped && len(lacking) > 0 && len(lacking)+len(failures) == len(all.Members) {
		failures = append(failures, fmt.Sprintf("%s: no frontend has the name %q", strings.Join(lacking, ", "), request.Name))
	}
	all.Error = strings.Join(failures, "; ")
	return all, nil
}

// buildsTimeout limits how long a list waits for the admin port.
const buildsTimeout = 3 * time.Second

// noteMixedBuilds names, on standard error, the frontends of which the members run different builds.
func noteMixedBuilds(ctx context.Context, env *cli.Env) {
	ctx, cancel := context.WithTimeout(ctx, buildsTimeout)
	defer cancel()
	var probes []doctor.Probe
	address, err := env.Admin.Locate(ctx)
	if err == nil {
		err = env.Admin.GetJSON(ctx, address, "/vitals", &probes)
	}
	if err != nil {
		fmt.Fprintln(env.Out.Stderr, "note: the builds were not compared:", err)
	}
	for _, line := range doctor.MixedBuilds(probes) {
		fmt.Fprintln(env.Out.Stderr, "note:", line)
	}
}
