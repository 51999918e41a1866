package rehearse

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// The default time limits of a scan after a change, and in a dry run.
const (
	ChangeLimit = 5 * time.Second
	DryRunLimit = time.Minute
)

// An impact keeps at most maxFindings, and its warnings name at most maxNamed nodes or patterns.
const (
	maxFindings = 100
	maxNamed    = 5
)

// ErrTimeLimit says that a scan has not ended in time.
var ErrTimeLimit = errors.New("the scan has reached its time limit")

// Impact holds what a new or changed rule says of the stored nodes.
type Impact struct {
	Rule string     `json:"rule"`
	Mode admit.Mode `json:"mode"`
	Count
	Findings   []Finding `json:"findings"`
	Exclude    []string  `json:"exclude,omitempty"`    // patterns for the refused nodes that look like markers or locks
	Incomplete string    `json:"incomplete,omitempty"` // the text of Err

	Err error `json:"-"` // why the scan has left nodes out
}

// Survey describes a scan that ends within a time limit.
type Survey struct {
	Engine  sdk.Engine // nil: a module cannot run
	Source  Source
	Private Private       // may be nil
	Limit   time.Duration // without the time to compile the rule, which cannot be interrupted
}

// Run scans the stored nodes with a rule. The impact of a rule in the mode off is empty.
func (s Survey) Run(ctx context.Context, name string, cfg Config) *Impact {
	impact := &Impact{Rule: name, Mode: cmp.Or(cfg.Rule.Mode, admit.Enforce), Findings: []Finding{}}
	if impact.Mode == admit.Off {
		return impact
	}
	impact.Fail(s.scan(ctx, cfg, impact))
	return impact
}

func (s Survey) scan(ctx context.Context, cfg Config, impact *Impact) error {
	search, stop := context.WithTimeout(ctx, s.Limit)
	defer stop()
	began := time.Now()
	if cfg.Rule.Module != "" && !s.mayMatch(search, newReach(cfg.Rule.Paths), "/") {
		return nil // without the seconds that the compiler takes
	}
	if cfg.Rule.Module != "" && s.Engine == nil {
		return errors.New("only the command line can try a module")
	}
	left, late := s.Limit-time.Since(began), fmt.Errorf("%w of %v", ErrTimeLimit, s.Limit)
	if left <= 0 {
		return late
	}
	r, err := Open(ctx, s.Engine, cfg)
	if err != nil {
		return err
	}
	defer r.Close()
	ctx, cancel := context.WithTimeoutCause(ctx, left, late)
	defer cancel()
	impact.Count, err = r.ScanPast(ctx, s.Source, s.Private, "/", func(f Finding) error {
		impact.add(f)
		pattern := markerPattern(f.Path)
		if !f.Warning && len(impact.Exclude) < maxNamed && !slices.Contains(impact.Exclude, pattern) && s.isMarker(ctx, f.Path) {
			impact.Exclude = append(impact.Exclude, pattern)
		}
		return nil
	})
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// mayMatch returns false if it is certain that the patterns match no stored node from path down.
func (s Survey) mayMatch(ctx context.Context, patterns reach, path string) bool {
	matches, names, all := patterns.at(path)
	if matches || all {
		var err error
		names, _, err = s.Source.Children(ctx, path)
		if err != nil || matches {
			return !errors.Is(err, sdk.CodeNoNode)
		}
	}
	return slices.ContainsFunc(names, func(name string) bool { return s.mayMatch(ctx, patterns, sdk.JoinPath(path, name)) })
}

// isMarker reports whether a node is empty or ephemeral, or has a lease.
func (s Survey) isMarker(ctx context.Context, path string) bool {
	data, stat, err := s.Source.Get(ctx, path)
	if err != nil || len(data) == 0 || stat.EphemeralOwner != 0 {
		return err == nil
	}
	server, ok := s.Source.(rules.Requester)
	if !ok || !sdk.Below(path, admit.UsualKeyRoot) {
		return false
	}
	result, err := server.Do(ctx, sdk.Op{Kind: sdk.OpGetNode, Path: path})
	return err == nil && result.Attributes != nil && result.Attributes.Lease != 0
}

// generated matches the parts of a lock's name that differ each time: a UUID, a lease or a sequence number.
var generated = regexp.MustCompile(`([0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{10,})+`)

// markerPattern returns a pattern for a marker or a lock, and for those that follow it.
func markerPattern(path string) string {
	name := strings.LastIndex(path, "/")
	return path[:name] + generated.ReplaceAllString(path[name:], "*")
}

// Unscanned returns the impact of a rule whose scan could not begin.
func Unscanned(name string, err error) *Impact {
	return &Impact{Rule: name, Findings: []Finding{}, Incomplete: err.Error(), Err: err}
}

// add keeps a finding. Refusals come before warnings, so that warnings cannot push them out.
func (i *Impact) add(f Finding) {
	at := slices.IndexFunc(i.Findings, func(kept Finding) bool { return kept.Warning && !f.Warning })
	if at < 0 {
		at = len(i.Findings)
	}
	all := slices.Insert(i.Findings, at, f)
	i.Findings = all[:min(len(all), maxFindings)]
}

// Fail notes the first reason for which the scan is incomplete. It ignores nil.
func (i *Impact) Fail(err error) {
	if err != nil && i.Err == nil {
		i.Err, i.Incomplete = err, err.Error()
	}
}

// Lines returns the report of a dry run.
func (i *Impact) Lines() []string { return i.lines(maxFindings) }

// Warnings returns the short report after a change. It is empty if the rule has seen all nodes and objects to none.
func (i *Impact) Warnings() []string {
	if len(i.Findings) == 0 {
		return i.Advice()
	}
	return i.lines(maxNamed)
}

func (i *Impact) lines(named int) (lines []string) {
	for _, f := range i.Findings[:min(named, len(i.Findings))] {
		verb := "refuse"
		if f.Warning || i.Mode == admit.Warn {
			verb = "warn of"
		} else if i.Mode == admit.Audit {
			verb = "record"
		}
		reason := strings.Join(strings.Fields(strings.TrimPrefix(f.Reason, f.Path+": ")), " ")
		lines = append(lines, fmt.Sprintf("%s would %s %s: %s", i.Rule, verb, f.Path, reason))
	}
	lines = append(lines, fmt.Sprintf("%s: %d of %d existing nodes break the rule", i.Rule, i.Refused, i.Judged))
	if i.Undecided > 0 {
		lines = append(lines, fmt.Sprintf("%s: %d are undecided, because their writers or earlier data are not known", i.Rule, i.Undecided))
	}
	return append(lines, i.Advice()...)
}

// Advice returns the lines about markers and locks, and about an incomplete scan.
func (i *Impact) Advice() (lines []string) {
	if len(i.Exclude) > 0 {
		lines = append(lines, fmt.Sprintf("%s: empty or ephemeral nodes break the rule; if they are markers or locks, "+
			"leave them out with --exclude '%s', or with the key exclude", i.Rule, strings.Join(i.Exclude, "' --exclude '")))
	}
	if i.Err != nil {
		lines = append(lines, fmt.Sprintf("%s: the check of the existing nodes is incomplete after %d nodes: %v; see 'grove validator scan'",
			i.Rule, i.Judged, i.Err))
	}
	return lines
}
