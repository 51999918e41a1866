// Package render renders a subtree with a Go template, for 'grove watch --template'. Users' templates depend on the names
// and results of its functions and methods.
//
// A document's numbers print as they are written, and work with if, gt and printf "%d". For index and range, a template
// needs their method Int64. YAML values that are no JSON numbers, such as 0644 and 0x1F, are strings.
package render

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/template"
	"text/template/parse"
	"time"
)

// Limits of one rendering.
const (
	maxOutput   = 64 << 20 // bytes
	maxDuration = 10 * time.Second
	maxWarnings = 10
)

var (
	errTooLong = fmt.Errorf("the output of the template exceeds %d MiB", maxOutput>>20)
	errTooSlow = fmt.Errorf("the template has not ended after %v; look for a long loop or a recursion", maxDuration)
)

// Template is a parsed template. It is not safe for concurrent use.
type Template struct {
	parsed *template.Template
	warned map[string]bool // the warnings of the last rendering
}

// Parse parses the text of a template. Errors contain the name.
func Parse(name, text string) (*Template, error) {
	if strings.HasPrefix(text, "\xff\xfe") || strings.HasPrefix(text, "\xfe\xff") || strings.Contains(text, "{\x00{\x00") {
		return nil, fmt.Errorf("the template %s is in UTF-16 or UTF-32; save it as UTF-8", name)
	}
	parsed, err := template.New(name).Option("missingkey=error").Funcs(functions).Parse(text)
	if err != nil {
		return nil, err
	}
	for _, t := range parsed.Templates() {
		addEmptyWrites(t.Root)
	}
	return &Template{parsed: parsed}, nil
}

// addEmptyWrites starts each block with an empty text. Only an error of the writer can stop text/template, so each round
// of a loop and each recursive call must write.
func addEmptyWrites(block *parse.ListNode) {
	if block == nil {
		return
	}
	for _, n := range block.Nodes {
		var branch parse.BranchNode
		switch n := n.(type) {
		case *parse.IfNode:
			branch = n.BranchNode
		case *parse.RangeNode:
			branch = n.BranchNode
		case *parse.WithNode:
			branch = n.BranchNode
		}
		addEmptyWrites(branch.List)
		addEmptyWrites(branch.ElseList)
	}
	block.Nodes = slices.Insert(block.Nodes, 0, parse.Node(&parse.TextNode{NodeType: parse.NodeText}))
}

// Render returns the output for a tree. It calls warn with the warnings that the last rendering did not have.
func (t *Template) Render(ctx context.Context, tree Tree, warn func(message string)) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, maxDuration, errTooSlow)
	defer cancel()
	out, warnings := output{ctx: ctx}, map[string]bool{}
	err := t.parsed.Execute(&out, &node{tree: tree, name: ".", warnings: warnings})
	if out.missing {
		warnings[`the template has written "`+noValue+`" for a null or missing value; add: | default VALUE`] = true
	}
	t.report(warnings, warn)
	if _, failed := errors.AsType[template.ExecError](err); failed && strings.Contains(err.Error(), "map has no entry for key") {
		err = fmt.Errorf(`%w; for an optional key, write: index MAP "KEY" | default VALUE`, err)
	}
	return out.buffer.Bytes(), err
}

func (t *Template) report(warnings map[string]bool, warn func(string)) {
	added := slices.DeleteFunc(slices.Sorted(maps.Keys(warnings)), func(message string) bool { return t.warned[message] })
	t.warned = warnings
	for _, message := range added[:min(len(added), maxWarnings)] {
		warn(message)
	}
	if len(added) > maxWarnings {
		warn(fmt.Sprintf("the template has %d more warnings", len(added)-maxWarnings))
	}
}

// noValue is what text/template writes for nil.
const noValue = "<no value>"

// output collects the text of one rendering, and enforces its limits.
type output struct {
	ctx     context.Context
	buffer  bytes.Buffer
	missing bool // an action has written noValue
}

// Write implements io.Writer.
func (o *output) Write(p []byte) (int, error) {
	switch {
	case o.ctx.Err() != nil:
		return 0, context.Cause(o.ctx)
	case o.buffer.Len()+len(p) > maxOutput:
		return 0, errTooLong
	}
	o.missing = o.missing || string(p) == noValue
	return o.buffer.Write(p)
}
