// Package render renders a subtree with a Go template, for 'grove watch --template'. Users' templates depend on the names
// and results of its functions and methods.
//
// A template writes the values of the data, or fails. A document's numbers print as they are written, and work with if, gt
// and printf "%d". For index and range, a template needs their method Int64.
package render

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/template"
	"text/template/parse"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// ErrNoRoot is the result for a tree without a root. Only a service may lack it, after its last instance has gone.
var ErrNoRoot = errors.New("the root does not exist")

// cures adds advice to errors of text/template.
var cures = [][2]string{
	{"map has no entry for key", `for an optional key, write: index MAP "KEY" | default VALUE`},
	{"type render.tagged", "the value has a YAML tag; remove the tag"},
	{"render.", "to use the value as text, write: (print VALUE)"},
	{"on zero Value", "the value is null or missing; add: | default VALUE"},
}

// Template is a parsed template. It is not safe for concurrent use.
type Template struct {
	parsed *template.Template
	warned map[string]string // the invalid instances of the last rendering
}

// Parse parses a template in an encoding of package textfile. Errors contain the name. The output is UTF-8 without a
// byte-order mark, and has the line ends of the template.
func Parse(name, text string) (*Template, error) {
	if _, err := textfile.Decode(name, []byte(text)); err != nil { // its result has other line ends
		return nil, err
	}
	text, _, _ = transform.String(unicode.BOMOverride(transform.Nop), text) // cannot fail
	parsed, err := template.New(name).Option("missingkey=error").Funcs(functions(nil)).Parse(text)
	if err != nil {
		return nil, err
	}
	for _, t := range parsed.Templates() {
		instrument(t.Root, false)
		enter := action(call(t.Root, enterFunction, &parse.StringNode{Text: t.Name()}, &parse.DotNode{}))
		t.Root.Nodes = slices.Concat([]parse.Node{enter}, t.Root.Nodes, []parse.Node{action(call(t.Root, leaveFunction))})
	}
	return &Template{parsed: parsed}, nil
}

// Render returns the output for a tree. It calls warn if the invalid instances differ from those of the last rendering. It
// stops when ctx ends or the template exceeds a limit.
func (t *Template) Render(ctx context.Context, tree Tree, warn func(message string)) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, maxDuration, errTooSlow)
	defer cancel()
	r := &rendering{ctx: ctx, tree: tree, invalid: map[string]string{}}
	err := template.Must(t.parsed.Clone()).Funcs(functions(yamlKeys{})).Funcs(template.FuncMap{ // Clone cannot fail
		printFunction: printable, orFunction: beforeFallback, withFunction: beforeWith, rangeFunction: beforeRange,
		stepFunction: r.step, enterFunction: r.enter, leaveFunction: r.leave,
	}).Execute(r, &node{r, "."})
	if len(r.invalid) > 0 && !maps.Equal(r.invalid, t.warned) {
		first := slices.Min(slices.Collect(maps.Keys(r.invalid)))
		warn(fmt.Sprintf("the template leaves out %q: %.100q is not a valid address (invalid instances: %d)",
			first, r.invalid[first], len(r.invalid)))
	}
	t.warned = r.invalid
	switch {
	case !r.service && !tree.Has("."):
		return nil, ErrNoRoot
	case err == nil:
		return r.output.Bytes(), nil
	}
	message := addedCalls.ReplaceAllString(err.Error(), "")
	if i := slices.IndexFunc(cures, func(cure [2]string) bool { return strings.Contains(message, cure[0]) }); i >= 0 {
		message += "; " + cures[i][1]
	}
	return nil, errors.New(message)
}
