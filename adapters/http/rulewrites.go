package http

import (
	"context"
	"reflect"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// Rules tries and installs rules with a schema or an expression, as 'grove validator' does.
type Rules interface {
	Try(ctx context.Context, c Caller, rule *Rule) (*Trial, error)
	// Install creates a rule in the mode audit. It fails if the name is in use.
	Install(ctx context.Context, c Caller, rule *Rule) error
	// Rewrite replaces the paths and the schema or expression of a rule, which keeps its mode.
	Rewrite(ctx context.Context, c Caller, rule *Rule) error
	SetMode(ctx context.Context, c Caller, name, mode string) error
}

// Rule is a rule in a request. It has a schema or an expression.
type Rule struct {
	Name    string   `json:"name"`
	Paths   []string `json:"paths"`
	Schema  string   `json:"schema"` // JSON as a text, so that its numbers stay exact in every client
	CEL     string   `json:"cel"`
	Message string   `json:"message"`

	Exclude []string `json:"exclude"` // patterns that the rule skips; nil keeps those of an installed rule

	Checks []RuleCheck `json:"checks"` // instead of CEL, or beside Schema
	Params string      `json:"params"` // the path of the node with their parameters

	Format      *string `json:"format"`       // of the data; nil keeps that of an installed rule, with the next two
	Descriptors []byte  `json:"descriptors"`  // for protobuf: a FileDescriptorSet
	MessageType string  `json:"message_type"` // for protobuf: the full name of a message in it

	Warnings []string `json:"-"` // Try, Install and Rewrite can set them for the answer, such as the weaknesses of the rule
}

// RuleCheck is one of several expressions of a [Rule].
type RuleCheck struct {
	CEL     string `json:"cel"`
	Message string `json:"message"`
	Warn    bool   `json:"warn"`
}

// Trial is what a rule says of the present nodes.
type Trial struct {
	Judged   int           `json:"judged"`
	Refused  int           `json:"refused"`
	Private  int           `json:"private"`  // nodes that the caller may not read, left out with all below them
	Complete bool          `json:"complete"` // false if the trial has stopped at its limit
	Findings []RefusedNode `json:"findings"` // the first of the refused nodes
}

// RefusedNode is a node that a rule would refuse.
type RefusedNode struct {
	Path   string `json:"path"`
	Reason string `json:"reason"`
}

// ruleWritten is the answer to a change of a rule.
type ruleWritten struct {
	Name     string        `json:"name"`
	Warnings []sdk.Warning `json:"warnings,omitempty"`
}

func ruleAnswer(rule *Rule) ruleWritten {
	answer := ruleWritten{Name: rule.Name}
	for _, reason := range rule.Warnings {
		answer.Warnings = append(answer.Warnings, sdk.Warning{Validator: rule.Name, Reason: reason, Path: sdk.JoinPath(rulesRoot, rule.Name)})
	}
	return answer
}

// trialAnswer is the answer to a trial.
type trialAnswer struct {
	*Trial
	Advice []string `json:"advice,omitempty"`
}

// impactReporter is a [Rules] that can warn of the stored nodes that an installed rule refuses.
type impactReporter interface {
	Impact(ctx context.Context, c Caller, name string) []string
}

func (h rules) tryRule(c *call, rule *Rule) (any, error) {
	return h.ruleTask(c, true, func(ctx context.Context, caller Caller) (any, error) {
		trial, err := h.work.Try(ctx, caller, rule)
		return trialAnswer{trial, rule.Warnings}, err
	})
}

func (h rules) installRule(c *call, rule *Rule) (any, error) {
	return h.ruleTask(c, false, func(ctx context.Context, caller Caller) (any, error) {
		err := h.work.Install(ctx, caller, rule)
		return created{ruleAnswer(rule)}, err
	})
}

// ruleChange is the body of a request that changes a rule.
type ruleChange struct {
	Rule
	Mode string `json:"mode"`
}

// changeRule sets the mode of a rule, or rewrites it.
func (h rules) changeRule(c *call, wanted *ruleChange) (any, error) {
	switch {
	case wanted.Mode == "":
		return h.ruleTask(c, false, func(ctx context.Context, caller Caller) (any, error) {
			err := h.work.Rewrite(ctx, caller, &wanted.Rule)
			return ruleAnswer(&wanted.Rule), err
		})
	case !slices.Contains([]string{"enforce", "warn", "audit", "off"}, wanted.Mode):
		return nil, bad("mode: %q is none of enforce, warn, audit, off", wanted.Mode)
	case !reflect.DeepEqual(wanted.Rule, Rule{Name: wanted.Name}):
		return nil, bad("a request with mode has only the name beside it")
	}
	return h.ruleTask(c, false, func(ctx context.Context, caller Caller) (any, error) {
		err := h.work.SetMode(ctx, caller, wanted.Name, wanted.Mode)
		if reporter, ok := h.work.(impactReporter); ok && err == nil {
			wanted.Warnings = reporter.Impact(ctx, caller, wanted.Name)
		}
		return ruleAnswer(&wanted.Rule), err
	})
}

// compilingFactor is how many times more memory it takes to compile a rule than to parse it.
const compilingFactor = 8

func (h rules) ruleTask(c *call, onlyReads bool, work taskFunc) (any, error) {
	if h.work == nil {
		return nil, errNoTask
	}
	if err := c.account.keep(c.ctx, sdk.ForWork, compilingFactor*parsingCost(c.body)); err != nil {
		return nil, err
	}
	return runTask(taskCaller{call: c}, onlyReads, work)
}
