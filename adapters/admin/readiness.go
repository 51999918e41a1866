package admin

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// readiness answers /readyz.
type readiness struct {
	host    sdk.Host
	remarks func() []string // Config.Remarks

	hasUnread      func() bool // Config.HasUnreadChanges
	checkFrontends func(*http.Request) error
}

// checkFrontends returns an error if a request asks for the frontends, and a frontend has never started.
func (s *Server) checkFrontends(r *http.Request) error {
	if !r.URL.Query().Has("frontends") {
		return nil
	}
	admitted := !s.cfg.RequireLogin || len(s.proved(r)) > 0 // OpenMonitoring lets the others in too
	return s.cfg.CheckFrontends(admitted && s.seesNames(r))
}

func (p *readiness) serve(w http.ResponseWriter, r *http.Request) {
	status, err := p.host.Status(r.Context())
	said := sentences{}
	switch unstarted := p.checkFrontends(r); {
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	case !status.Serving:
		http.Error(w, said.shorten(status.Why), http.StatusServiceUnavailable)
	case r.URL.Query().Has("vote") && status.Role == sdk.RoleObserver:
		http.Error(w, "this member serves clients, and has no vote", http.StatusServiceUnavailable)
	case r.URL.Query().Has("vote") && p.hasUnread != nil && !p.hasUnread():
		http.Error(w, "this member serves clients, and still fetches the unread changes of subscriptions", http.StatusServiceUnavailable)
	case unstarted != nil:
		http.Error(w, unstarted.Error(), http.StatusServiceUnavailable)
	default:
		fmt.Fprintln(w, "ok")
	}
	if p.remarks != nil {
		for _, remark := range p.remarks() {
			fmt.Fprintln(w, remark)
		}
	}
	for _, warning := range status.Warnings {
		if strings.HasPrefix(warning, "members: ") {
			fmt.Fprintln(w, said.shorten(warning))
		}
	}
	if len(status.Members) != 1 {
		p.nameMembers(r.Context(), w, said)
	}
}

// surveyTimeout keeps distant or silent members from failing a probe of this one that has a limit of one second.
const surveyTimeout = 900 * time.Millisecond

// nameMembers writes a line for each member that has a problem.
func (p *readiness) nameMembers(ctx context.Context, w http.ResponseWriter, said sentences) {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	states := p.host.MemberStates(ctx)
	if ctx.Err() != nil {
		fmt.Fprintf(w, "not all members have answered within %v: 'grove doctor' waits longer\n", surveyTimeout)
		return
	}
	for _, m := range states {
		problem := memberProblem(m)
		if problem != "" {
			fmt.Fprintln(w, "member", m.ID, said.shorten(problem))
		}
	}
}

// memberProblem says whether a member is absent, lacks a part of the log, or waits for its vote. Otherwise it returns "".
func memberProblem(m sdk.MemberState) string {
	switch {
	case m.Waits && m.Problem == "":
		return "waits for its vote"
	case m.Waits:
		return "waits for its vote: " + m.Problem
	case sdk.IsUnreachable(m.Problem):
		return "is unreachable from this member: " + m.Problem
	case m.Problem != "":
		return "is down: " + m.Problem
	case m.Behind > 0:
		return fmt.Sprintf("is %d log entries behind", m.Behind)
	}
	return ""
}

// sentences holds those that a page has shown, so that it gives each advice once.
type sentences map[string]bool

// shorten returns the first sentence of a line, and those of the others that are new.
func (s sentences) shorten(line string) string {
	var kept []string
	for i, sentence := range strings.Split(line, ". ") {
		if i == 0 || !s[sentence] {
			kept = append(kept, sentence)
		}
		s[sentence] = true
	}
	return strings.Join(kept, ". ")
}
