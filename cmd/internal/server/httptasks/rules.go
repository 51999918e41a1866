package httptasks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/cmd/internal/rules/rehearse"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/access/granted"
)

// maxFindings limits the refused nodes that a trial lists.
const maxFindings = 100

// Rules implements http.Rules.
type Rules struct{}

// ruleOf converts the rule of a request. The server checks the rest when it gets the rule.
func ruleOf(r *http.Rule) (admit.Rule, error) {
	rule := admit.Rule{Paths: r.Paths, Exclude: r.Exclude, CEL: r.CEL, Message: r.Message, Params: r.Params, Mode: admit.Audit}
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
		v.Check(&rule)
		return rules.Add(ctx, &session{caller: c}, rules.Named{Name: r.Name, Rule: rule})
	})
}

// vetted calls write, which vets a rule and stores it, and passes the warnings on to the client.
func vetted(ctx context.Context, c http.Caller, r *http.Rule, write func(*rules.Vetting) error) error {
	var v rules.Vetting
	err := v.Run(func() error { return write(&v) })
	if err == nil {
		v.WarnOfEdition(ctx, &session{caller: c})
	}
	r.Warnings = v.Warnings
	return err
}

// Rewrite implements http.Rules.
func (Rules) Rewrite(ctx context.Context, c http.Caller, r *http.Rule) error {
	rule, err := ruleOf(r)
	if err != nil {
		return err
	}
	if err := checkName(r.Name); err != nil {
		return err
	}
	return vetted(ctx, c, r, func(v *rules.Vetting) error {
		return rules.Rewrite(ctx, &session{caller: c}, r.Name, &rule, r.Format != nil, v)
	})
}

// SetMode implements http.Rules.
func (Rules) SetMode(ctx context.Context, c http.Caller, name, mode string) error {
	if err := checkName(name); err != nil {
		return err
	}
	return rules.SetMode(ctx, &session{caller: c}, name, mode)
}

// Try implements http.Rules. It judges the nodes as 'grove validator scan' does.
func (Rules) Try(ctx context.Context, c http.Caller, r *http.Rule) (*http.Trial, error) {
	rule, err := ruleOf(r)
	if err != nil {
		return nil, err
	}
	rehearsal, err := rehearse.Open(ctx, nil, rehearse.Config{Rule: rule, Vetting: new(rules.Vetting)})
	if err != nil {
		return nil, err
	}
	defer rehearsal.Close()
	trial, source := &http.Trial{Findings: []http.RefusedNode{}}, newReadable(ctx, c)
	for _, root := range rootsOf(rule.Paths) {
		var count rehearse.Count
		count, err = rehearsal.Scan(ctx, source, root, func(f rehearse.Finding) error {
			if len(trial.Findings) < maxFindings {
				trial.Findings = append(trial.Findings, http.RefusedNode{Path: f.Path, Reason: f.Reason})
			}
			return nil
		})
		trial.Judged, trial.Refused = trial.Judged+count.Judged, trial.Refused+count.Refused
		if err != nil && !errors.Is(err, sdk.CodeNoNode) {
			break
		}
	}
	trial.Private, trial.Complete = len(source.private), !errors.Is(err, errLimit)
	if err != nil && trial.Complete && !errors.Is(err, sdk.CodeNoNode) {
		return nil, err
	}
	return trial, nil
}

// rootsOf returns the subtrees in which patterns can match. None is below another.
func rootsOf(patterns []string) (roots []string) {
	var all []string
	for _, pattern := range patterns {
		if before, _, wild := strings.Cut(pattern, "*"); wild {
			pattern = before[:max(strings.LastIndex(before, "/"), 1)]
		}
		all = append(all, pattern)
	}
	slices.Sort(all)
	for _, path := range all {
		if !slices.ContainsFunc(roots, func(root string) bool { return root == "/" || strings.HasPrefix(path+"/", root+"/") }) {
			roots = append(roots, path)
		}
	}
	return roots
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
