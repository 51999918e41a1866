package health

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/cmd/internal/doctor/survey"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

const (
	maxAge        = 2 * time.Second // of an examination that the HTTP API reuses
	vitalsTimeout = 2 * time.Second // for the answer of a member that has just answered the survey
)

// Cluster is the part of core.Node that an Examiner uses.
type Cluster interface {
	MemberStates(ctx context.Context) []sdk.MemberState
	FeatureLevels(ctx context.Context) sdk.FeatureLevels
	Status(ctx context.Context) (sdk.Status, error)
	Access(ctx context.Context, by sdk.Operator, request access.Request) (access.Reply, error)
	VitalsOf(ctx context.Context, member string) ([]byte, error)
}

// OwnUses returns the uses that a client with complete identities may see.
type OwnUses func(ctx context.Context, who []sdk.Identity) ([]usage.Use, error)

// Examiner asks all members about their health. It implements http.Doctor. Many goroutines may use it.
type Examiner struct {
	cluster Cluster
	local   func() doctor.Vitals
	uses    OwnUses

	turn chan struct{} // has a token while a caller reads or replaces last; unlike a mutex it works with simulated time
	last *examination
}

// examination holds the facts of one round of questions. It does not change afterwards.
type examination struct {
	report zookeeper.ClusterReport
	probes []doctor.Probe // of the members that run
	ended  time.Time
}

// NewExaminer returns an examiner for the server whose vitals local returns.
func NewExaminer(cluster Cluster, local func() doctor.Vitals, uses OwnUses) *Examiner {
	return &Examiner{cluster: cluster, local: local, uses: uses, turn: make(chan struct{}, 1)}
}

// Probes asks the running members for their vitals now.
func (e *Examiner) Probes(ctx context.Context) []doctor.Probe { return e.examine(ctx).probes }

// Findings implements http.Doctor.
func (e *Examiner) Findings(ctx context.Context, audience http.Audience, who []sdk.Identity) []http.Finding {
	recent := e.recent(ctx)
	var probes []doctor.Probe
	switch audience {
	case http.Superuser:
		probes = recent.probes
	case http.Reader:
		probes = e.Redact(ctx, recent.probes, who)
	}
	return recent.findings(probes)
}

// Redact returns copies of probes for a client that sees no names but those of its own user and spaces.
func (e *Examiner) Redact(ctx context.Context, probes []doctor.Probe, who []sdk.Identity) []doctor.Probe {
	user := access.UserOf(who)
	var own []usage.Use
	if user != "" && slices.ContainsFunc(probes, func(p doctor.Probe) bool { return len(p.Accounts.NearLimit) > 0 }) {
		ctx, cancel := context.WithTimeout(ctx, vitalsTimeout)
		defer cancel()
		own, _ = e.uses(ctx, who) // after an error the spaces stay hidden
	}
	visible := e.visibleTokens(ctx, probes, who)
	hidden := func(k doctor.Token) bool { return !visible[k.ID] }
	accounts := e.consumerOwners(ctx, probes, who)
	redacted := make([]doctor.Probe, len(probes))
	for i, p := range probes {
		redacted[i] = p.RedactedFor(user, own)
		redacted[i].ShowLosses(p, accounts)
		redacted[i].Accounts.Expiring = slices.DeleteFunc(slices.Clone(p.Accounts.Expiring), hidden)
	}
	return redacted
}

// findings runs the checks on the report, and on the probes that a client may see.
func (x *examination) findings(probes []doctor.Probe) []http.Finding {
	var found doctor.Findings
	doctor.CheckCluster(&found, survey.Result{Report: &x.report}, probes)
	findings := make([]http.Finding, len(found))
	for i, f := range found {
		findings[i] = http.Finding(f)
	}
	return findings
}

// Vitals implements http.Doctor.
func (e *Examiner) Vitals(ctx context.Context) map[string]http.Vitals {
	vitals := make(map[string]http.Vitals)
	for _, p := range e.recent(ctx).probes {
		vitals[p.ID] = http.Vitals{Version: p.Version, DiskFree: p.DiskFree}
	}
	return vitals
}

// recent returns the last examination, or a new one if that is older than maxAge. Callers that arrive meanwhile wait for the
// same result, so a caller that leaves does not cancel it. Its own timeouts end it.
func (e *Examiner) recent(ctx context.Context) *examination {
	e.turn <- struct{}{}
	defer func() { <-e.turn }()
	if e.last == nil || time.Since(e.last.ended) >= maxAge {
		e.last = e.examine(context.WithoutCancel(ctx))
	}
	return e.last
}

func (e *Examiner) examine(ctx context.Context) *examination {
	result := &examination{report: e.survey(ctx)}
	running := slices.DeleteFunc(slices.Clone(result.report.Members), func(m zookeeper.MemberReport) bool { return m.Problem != "" })
	result.probes = make([]doctor.Probe, len(running))
	var asking sync.WaitGroup
	for i, m := range running {
		asking.Go(func() {
			if m.ID == result.report.Node {
				result.probes[i] = doctor.Probe{ID: m.ID, Vitals: e.local()}
				return
			}
			var err error
			if result.probes[i], err = e.ask(ctx, &m); err != nil {
				result.probes[i] = doctor.Probe{ID: m.ID, Error: err.Error()}
			}
		})
	}
	asking.Wait()
	doctor.CompareSettings(result.probes)
	result.ended = time.Now()
	return result
}

// survey returns the states and the feature levels of the members.
func (e *Examiner) survey(ctx context.Context) zookeeper.ClusterReport {
	var levels sdk.FeatureLevels
	var asking sync.WaitGroup
	asking.Go(func() { levels = e.cluster.FeatureLevels(ctx) })
	states := e.cluster.MemberStates(ctx)
	asking.Wait()
	status, _ := e.cluster.Status(ctx) // the core returns its own status without an error
	report := zookeeper.ClusterReport{Node: status.NodeID, Level: levels.Cluster, Problem: status.Why}
	for _, s := range states {
		report.Members = append(report.Members, zookeeper.MemberReport{
			ID: s.ID, Observer: s.Observer, Leads: s.Leads, Behind: s.Behind, Level: levels.Members[s.ID], Problem: s.Problem, Waits: s.Waits,
			LastIndex: s.LastIndex, Peer: s.Addr,
		})
	}
	return report
}

// ask fetches the vitals of another member.
func (e *Examiner) ask(ctx context.Context, m *zookeeper.MemberReport) (doctor.Probe, error) {
	p := doctor.Probe{ID: m.ID}
	ctx, cancel := context.WithTimeout(ctx, vitalsTimeout)
	defer cancel()
	start := time.Now()
	answer, err := e.cluster.VitalsOf(ctx, m.ID)
	switch {
	case err != nil && ctx.Err() != nil:
		return p, fmt.Errorf("no answer within %v", vitalsTimeout)
	case err != nil:
		return p, err
	case len(answer) == 0:
		return p, errors.New("it is still starting")
	}
	err = json.Unmarshal(answer, &p.Vitals)
	p.ClockOffset = p.Time.Sub(start.Add(time.Since(start) / 2))
	return p, err
}
