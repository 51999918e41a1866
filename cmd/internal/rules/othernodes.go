package rules

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk/validators/schema"
)

// sampler returns values of the nodes that match the paths of a rule.
type sampler func(*admit.Rule) [][]byte

// level7Need says whether a rule would stop working without the key level7_reads.
type level7Need int

const (
	needsNoLevel7 level7Need = iota
	mayNeedLevel7            // only its author can tell
	needsLevel7              // it would misread a node that it reads
)

func needOfLevel7(r *admit.Rule, sample sampler) level7Need {
	patterns, complete := r.OtherNodes()
	switch {
	case !r.ParsesOthersAsLevel7() && slices.ContainsFunc(patterns, func(pattern string) bool {
		return slices.ContainsFunc(sample(&admit.Rule{Paths: []string{pattern}}), r.NeedsLevel7For)
	}):
		return needsLevel7
	case !complete && !r.ParsesOthersAsLevel7(), r.JudgesParams():
		return mayNeedLevel7
	}
	return needsNoLevel7
}

// keepReads gives a renewed rule the key level7_reads of the rule that it replaces, unless it works without that key.
func keepReads(r, was *admit.Rule, sample sampler) error {
	if was == nil || !was.Level7Reads || sample == nil || needOfLevel7(r, sample) == needsNoLevel7 {
		return nil
	}
	r.Level7Reads = true
	if keyword := []byte(schema.CRDKeyword); bytes.Contains(r.Schema, keyword) && !bytes.Contains(was.Schema, keyword) {
		return errors.New("an outdated rule cannot enforce a CRD: first run 'grove validator upgrade' without flags")
	}
	return nil
}

// endReads removes the key level7_reads at the user's request, unless the rule would then refuse valid writes.
func (v *Vetting) endReads(r *admit.Rule) error {
	if !r.Level7Reads {
		return nil
	}
	r.Level7Reads = false
	if needOfLevel7(r, v.sample) == needsLevel7 {
		return fmt.Errorf("the rule would misread the nodes that it reads: first convert them to the format %s", r.Format)
	}
	if v.override != "" && !v.AllowWeak {
		return fmt.Errorf("the rule would read other nodes in its own format, and its parameters as the write leaves them: "+
			"if it works that way, pass %s", v.override)
	}
	return nil
}

// KeepReads gives a rule from a file the key level7_reads of the installed rule, unless it works without that key.
func (in *Installed) KeepReads(ctx context.Context, server Requester, r *Named) error {
	was, _ := admit.ParseRule(r.Name, in.Data(r.Name)) // nil for a missing or broken rule
	if r.Level7Reads {
		return nil
	}
	return keepReads(&r.Rule, was, samplerOf(ctx, server))
}

// checkParams refuses a change after which a rule that has worked would refuse every write for lack of its parameters.
func checkParams(ctx context.Context, server Requester, current, next []byte) error {
	was, _ := admit.ParseRule("", current)
	is, _ := admit.ParseRule("", next) // the server names the mistake
	if was == nil || is == nil {
		return nil
	}
	lack := lackOfParams(ctx, server, is)
	if lack == nil {
		lack = misreadNodes(ctx, server, was, is)
	}
	if lack == nil || lackOfParams(ctx, server, was) != nil {
		return nil
	}
	return fmt.Errorf("the rule would refuse every write, because %w", lack)
}

// misreadNodes returns an error if a changed rule could no longer parse other nodes that it reads.
func misreadNodes(ctx context.Context, server Requester, was, is *admit.Rule) error {
	if is.Mode != admit.Enforce || is.Format == was.Format && is.Level7Reads == was.Level7Reads {
		return nil
	}
	patterns, _ := is.OtherNodes()
	for _, pattern := range patterns {
		s := takeSample(ctx, server, &admit.Rule{Paths: []string{pattern}})
		if !s.partial && slices.ContainsFunc(s.values, was.CanParseParams) && !slices.ContainsFunc(s.values, is.CanParseParams) {
			return fmt.Errorf("it could no longer parse %s: convert that data, or keep a format that fits it", pattern)
		}
	}
	return nil
}

// lackOfParams returns an error if it is certain that a rule finds no parameters that it can parse.
func lackOfParams(ctx context.Context, server Requester, r *admit.Rule) error {
	if r.Mode != admit.Enforce || !r.NeedsParams() {
		return nil
	}
	s := takeSample(ctx, server, &admit.Rule{Paths: []string{r.ParamsPattern()}})
	switch {
	case s.partial || slices.ContainsFunc(s.values, r.CanParseParams):
		return nil
	case len(s.values) == 0:
		return fmt.Errorf("%s has no parameters: create them first", r.Params)
	}
	return fmt.Errorf("it cannot parse the parameters in %s: to change their format, set the rule's mode to audit first", r.Params)
}
