package rules

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// The limits of the sample from which a warning suggests a format.
const (
	sampleValues   = 20
	sampleBytes    = 1 << 20 // the sample ends with the value that reaches this sum
	sampleRequests = 200
	sampleChildren = 10_000          // a node with more children is not listed
	sampleTimeout  = 2 * time.Second // for all rules together
)

// FormatWarnings returns a warning for each rule that should name a format, and "" for every other rule.
// The time for reading stored values does not count towards --timeout. With a nil server, it reads none.
func FormatWarnings(ctx context.Context, server Requester, all ...*admit.Rule) (warnings []string) {
	defer timeout.Pause(ctx)()
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	for _, r := range all {
		warnings = append(warnings, r.FormatWarning(func() [][]byte { return takeSample(ctx, server, r).values }))
	}
	return warnings
}

// SampleFrom lets the vetting take the format of a rule from the nodes on a server.
func (v *Vetting) SampleFrom(ctx context.Context, server Requester) {
	v.sample = samplerOf(ctx, server)
}

func samplerOf(ctx context.Context, server Requester) sampler {
	return func(r *admit.Rule) [][]byte { return takeSample(ctx, server, r).values }
}

// WarnOfFormat adds a warning if the last rule should name a format.
func (v *Vetting) WarnOfFormat(ctx context.Context, server Requester) {
	if v.last == nil || v.AllowWeak {
		return
	}
	warning := FormatWarnings(ctx, server, v.last)[0]
	if warning != "" {
		v.Warnings = append(v.Warnings, warning)
	}
}

// sample collects values that a rule matches. It skips what it cannot read.
type sample struct {
	server          Requester
	excluded        []string
	seen            map[string]bool
	values          [][]byte
	requests, bytes int
	partial         bool // it may have left out a node
}

// takeSample reads for a limited time, which does not count towards --timeout.
func takeSample(ctx context.Context, server Requester, r *admit.Rule) sample {
	if server == nil {
		return sample{partial: true}
	}
	defer timeout.Pause(ctx)()
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	s := sample{server: server, seen: map[string]bool{}}
	s.excluded = append([]string{sdk.GroveRoot + "/**", sdk.ZooKeeperRoot + "/**"}, r.Exclude...)
	for _, pattern := range r.Paths {
		s.walk(ctx, "/", strings.FieldsFunc(pattern, func(c rune) bool { return c == '/' }))
	}
	s.partial = s.partial || s.isFinished(ctx)
	return s
}

// walk visits the nodes to which the remaining components of a pattern lead from a path.
func (s *sample) walk(ctx context.Context, path string, rest []string) {
	excludesAll := func(pattern string) bool { return strings.HasSuffix(pattern, "/**") && matchesPattern(pattern, path) }
	switch {
	case s.isFinished(ctx), slices.ContainsFunc(s.excluded, excludesAll):
		s.partial = true
	case len(rest) == 0:
		s.add(ctx, path)
	case rest[0] == "**":
		s.walk(ctx, path, rest[1:])
		for _, name := range s.children(ctx, path) {
			s.walk(ctx, sdk.JoinPath(path, name), rest)
		}
	case strings.Contains(rest[0], "*"):
		for _, name := range s.children(ctx, path) {
			if matchesPattern("/"+rest[0], "/"+name) {
				s.walk(ctx, sdk.JoinPath(path, name), rest[1:])
			}
		}
	default:
		s.walk(ctx, sdk.JoinPath(path, rest[0]), rest[1:])
	}
}

func (s *sample) add(ctx context.Context, path string) {
	if s.seen[path] || slices.ContainsFunc(s.excluded, func(pattern string) bool { return matchesPattern(pattern, path) }) {
		return
	}
	s.seen[path] = true
	data := s.read(ctx, sdk.OpGetData, path).Data
	if len(data) > 0 {
		s.values, s.bytes = append(s.values, data), s.bytes+len(data)
	}
}

func (s *sample) children(ctx context.Context, path string) []string {
	count := s.read(ctx, sdk.OpExists, path).Stat.NumChildren
	if count == 0 || count > sampleChildren {
		s.partial = s.partial || count > 0
		return nil
	}
	return slices.Sorted(slices.Values(s.read(ctx, sdk.OpGetChildren, path).Children))
}

// read returns an empty result after an error, and when the sample is finished.
func (s *sample) read(ctx context.Context, kind sdk.OpKind, path string) sdk.Result {
	if s.isFinished(ctx) {
		return sdk.Result{}
	}
	s.requests++
	result, err := s.server.Do(ctx, sdk.Op{Kind: kind, Path: path})
	if err != nil {
		s.partial = s.partial || !errors.Is(err, sdk.CodeNoNode)
		return sdk.Result{}
	}
	return result
}

func (s *sample) isFinished(ctx context.Context) bool {
	return len(s.values) >= sampleValues || s.bytes >= sampleBytes || s.requests >= sampleRequests || ctx.Err() != nil
}

func matchesPattern(pattern, path string) bool {
	glob, err := sdk.ParseGlob(pattern)
	return err == nil && glob.Match(path)
}
