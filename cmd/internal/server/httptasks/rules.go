package httptasks

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/cmd/internal/rules/rehearse"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/granted"
)

// trialLimit ends the scan of a trial before the front end ends the request.
const trialLimit = 25 * time.Second

// Rules implements http.Rules.
type Rules struct{}

// ruleOf converts the rule of a request. The server checks the rest when it gets the rule.
func ruleOf(r *http.Rule) (admit.Rule, error) {
	rule := admit.Rule{Paths: r.Paths, Exclude: r.Exclude, CEL: r.CEL, Message: r.Message, Params: r.Params, Mode: admit.Audit}
	if r.Rollback {
		return rule, errors.New("a rollback has only the name of an installed rule beside it")
	}
	if r.Format != nil {
		rule.Format, rule.Descriptors, rule.MessageType = *r.Format, r.Descriptors, r.MessageType
	} else if len(r.Descriptors) > 0 || r.MessageType != "" {
		return rule, errors.New("descriptors and message_type need the format protobuf")
	}
	if r.Checks != nil { // an empty list removes those of an installed rule
		rule.Checks = []admit.Check{}
	}
	for _, check := range r.Checks {
		rule.Checks = append(rule.Checks, admit.Check(check))
	}
	if r.Schema != "" && r.CEL != "" || r.Schema == "" && r.CEL == "" && len(r.Checks) == 0 {
		return rule, errors.New("a rule needs either a schema or an expression")
	}
	if r.Schema != "" {
		if rule.Schema = json.RawMessage(r.Schema); !json.Valid(rule.Schema) {
			return rule, fmt.Errorf("the schema is not JSON: %w", admit.CheckJSON(rule.Schema))
		}
	}
	return rule, nil
}

func checkName(name string) error {
	if err := rules.CheckName(name); err != nil {
		return fmt.Errorf("name: %w", err)
	}
	return nil
}

// Install implements http.Rules.
func (Rules) Install(ctx context.Context, c http.Caller, r *http.Rule) error {
	rule, err := ruleOf(r)
	if err != nil {
		return err
	}
	if err := checkName(r.Name); err != nil {
		return err
	}
	return vetted(ctx, c, r, func(v *rules.Vetting) error {
		if err := v.Accept(&rule); err != nil {
			return err
		}
		err := rules.Add(ctx, &session{caller: c}, rules.Named{Name: r.Name, Rule: rule})
		if errors.Is(err, sdk.CodeNodeExists) {
			return &access.Error{Code: sdk.CodeNodeExists, Message: "the rule " + r.Name + " exists already: edit it, or choose another name"}
		}
		return err
	})
}

// vetted calls write, which vets a rule and stores it, and passes the warnings on to the client.
func vetted(ctx context.Context, c http.Caller, r *http.Rule, write func(*rules.Vetting) error) error {
	v := rules.Vetting{AllowWeak: r.AllowWeak}
	v.ForWrite(ctx, &session{caller: c}, "allow_weak")
	err := write(&v)
	if err == nil {
		v.WarnOfFormat(ctx, &session{caller: c})
		v.Warnings = append(v.Warnings, Rules{}.Impact(ctx, c, r.Name)...)
	}
	r.Warnings = v.Warnings
	return err
}

func isRollback(r *http.Rule) bool {
	return checkName(r.Name) == nil && reflect.DeepEqual(*r, http.Rule{Name: r.Name, Rollback: true})
}

// Rewrite implements http.Rules.
func (Rules) Rewrite(ctx context.Context, c http.Caller, r *http.Rule) error {
	if isRollback(r) {
		return vetted(ctx, c, r, func(*rules.Vetting) error { return rules.Edit(ctx, &session{caller: c}, r.Name, rules.Rollback) })
	}
	rule, err := ruleOf(r)
	if err != nil {
		return err
	}
	if err := checkName(r.Name); err != nil {
		return err
	}
	return vetted(ctx, c, r, func(v *rules.Vetting) error {
		return rules.Edit(ctx, &session{caller: c}, r.Name, rules.Rewrite(&rule, r.Format != nil, v))
	})
}

// SetMode implements http.Rules.
func (Rules) SetMode(ctx context.Context, c http.Caller, name, mode string) error {
	if err := checkName(name); err != nil {
		return err
	}
	return rules.SetMode(ctx, &session{caller: c}, name, mode)
}

// Impact returns warnings about the stored nodes that an installed rule refuses. The front end calls it after SetMode.
func (Rules) Impact(ctx context.Context, c http.Caller, name string) []string {
	source := newReadable(ctx, c)
	cfg, err := source.prepare(ctx, name, rules.Changed(ctx, &source.session, name, rules.Keep))
	if err != nil {
		return rehearse.Unscanned(name, err).Warnings()
	}
	impact := rehearse.Survey{Source: source, Limit: rehearse.ChangeLimit}.Run(ctx, name, cfg)
	if len(source.private) > 0 {
		impact.Fail(fmt.Errorf("you may not read %d nodes", len(source.private)))
	}
	return impact.Warnings()
}

// candidateOf returns the rule that Rewrite would store if the name is in use, and otherwise the rule that Install would
// store. For a request that has only a name, it returns the installed rule.
func candidateOf(ctx context.Context, s *session, r *http.Rule, v *rules.Vetting) (rules.Candidate, error) {
	named := checkName(r.Name) == nil
	if named && reflect.DeepEqual(*r, http.Rule{Name: r.Name}) {
		return rules.Changed(ctx, s, r.Name, rules.Keep), nil
	} else if isRollback(r) {
		return rules.Changed(ctx, s, r.Name, rules.Rollback), nil
	}
	rule, err := ruleOf(r)
	if err != nil || !named {
		return v.New(rule), err
	}
	_, _, err = s.Get(ctx, rules.Named{Name: r.Name}.Path())
	if errors.Is(err, sdk.CodeNoNode) || errors.Is(err, sdk.CodeNoAuth) {
		return v.New(rule), nil
	}
	return rules.Changed(ctx, s, r.Name, rules.Rewrite(&rule, r.Format != nil, v)), err
}

// Try implements http.Rules. It judges the nodes as --dry-run does, even with a rule in the mode off.
func (Rules) Try(ctx context.Context, c http.Caller, r *http.Rule) (*http.Trial, error) {
	source, v := newReadable(ctx, c), &rules.Vetting{AllowWeak: r.AllowWeak}
	v.ForWrite(ctx, &source.session, "allow_weak")
	candidate, err := candidateOf(ctx, &source.session, r, v)
	if err != nil {
		return nil, err
	}
	cfg, err := source.prepare(ctx, r.Name, candidate, r.Paths...)
	if err != nil {
		return nil, err
	}
	v.WarnOfFormat(ctx, &session{caller: c})
	cfg.Rule.Mode = admit.Enforce
	impact := rehearse.Survey{Source: source, Limit: trialLimit}.Run(ctx, cmp.Or(r.Name, "the rule"), cfg)
	if impact.Err != nil && !errors.Is(impact.Err, errLimit) && !errors.Is(impact.Err, rehearse.ErrTimeLimit) {
		return nil, impact.Err
	}
	trial := &http.Trial{
		Judged: impact.Judged, Refused: impact.Refused, Private: len(source.private), Complete: impact.Err == nil,
		Findings: []http.RefusedNode{},
	}
	for _, f := range impact.Findings {
		trial.Findings = append(trial.Findings, http.RefusedNode{Path: f.Path, Reason: f.Reason})
	}
	r.Warnings = slices.Concat(v.Warnings, impact.Advice())
	return trial, nil
}

// prepare returns a candidate with the caller's identities, and with the space in its name unless a pattern is outside it.
func (s *session) prepare(ctx context.Context, name string, candidate rules.Candidate, patterns ...string) (rehearse.Config, error) {
	cfg, err := rehearse.Surroundings(ctx, s, rules.SpacePrefix(name))
	if err != nil {
		return cfg, err
	}
	cfg.Rule.Paths = patterns
	return rehearse.Prepare(ctx, rehearse.Anywhere(cfg), candidate)
}

// readable is a session for a scan. It hides the nodes that the caller may not read, and visits at most maxNodes.
type readable struct {
	session
	visited, private map[string]bool
	grants           func() (granted.Paths, error) // asks the server once
}

func newReadable(ctx context.Context, c http.Caller) *readable {
	r := &readable{session: session{caller: c}, visited: map[string]bool{}, private: map[string]bool{}}
	r.grants = sync.OnceValues(func() (granted.Paths, error) {
		return granted.Read(func(request access.Request) (access.Reply, error) { return access.Do(ctx, r, request) })
	})
	return r
}

// Children implements rehearse.Source. Of a private node it returns the children that lead to the caller's grants.
func (r *readable) Children(ctx context.Context, path string) ([]string, sdk.Stat, error) {
	names, stat, err := visit(ctx, r, path, r.session.Children)
	if !r.private[path] || !errors.Is(err, sdk.CodeNoNode) {
		return names, stat, err
	}
	grants, _ := r.grants() // a cluster may have no accounts yet; the trial reports the private node in any case
	return grants.Children(path), stat, nil
}

// Get implements rehearse.Source.
func (r *readable) Get(ctx context.Context, path string) ([]byte, sdk.Stat, error) {
	return visit(ctx, r, path, r.session.Get)
}

func visit[T any](ctx context.Context, r *readable, path string, read func(context.Context, string) (T, sdk.Stat, error)) (none T, _ sdk.Stat, _ error) {
	if r.visited[path] = true; len(r.visited) > maxNodes {
		return none, sdk.Stat{}, errLimit
	}
	value, stat, err := read(ctx, path)
	if errors.Is(err, sdk.CodeNoAuth) {
		r.private[path], err = true, sdk.CodeNoNode
	}
	return value, stat, err
}
