// Package render renders a subtree with a Go template, for 'grove watch --template'. Users' templates depend on the names
// and results of its functions and methods.
//
// A document's numbers print as they are written, and work with if, gt and printf "%d". For index and range, a template
// needs their method Int64. YAML values that are no JSON numbers, such as 0644 and 0x1F, are strings.
package render

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/template"
)

// maxWarnings limits the warnings of one rendering.
const maxWarnings = 10

// Template is a parsed template. It is not safe for concurrent use.
type Template struct {
	parsed *template.Template
	warned map[string]bool // the warnings of the last rendering

	zeroLines map[int]bool // the lines that reportZeros has named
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
		instrumenter{text}.block(t.Root, 1, 0)
	}
	return &Template{parsed: parsed, zeroLines: map[int]bool{}}, nil
}

// Render returns the output for a tree. It calls warn with the warnings that the last rendering did not have. It returns
// when ctx ends or the template exceeds a limit, whatever the template does, and nothing reads the tree afterwards.
func (t *Template) Render(ctx context.Context, tree Tree, warn func(message string)) ([]byte, error) {
	r := &rendering{tree: tree, warnings: map[string]bool{}, zeroLines: map[int]bool{}}
	ended, err := r.run(ctx, t.parsed)
	if !ended {
		return nil, err
	}
	if r.missing {
		r.warnings[`the template has written "`+noValue+`" for a null or missing value; add: | default VALUE`] = true
	}
	t.report(r.warnings, warn)
	t.reportZeros(r.zeroLines, warn)
	if _, failed := errors.AsType[template.ExecError](err); failed {
		err = errors.New(strings.ReplaceAll(err.Error(), addedCall, ""))
		if strings.Contains(err.Error(), "map has no entry for key") {
			err = fmt.Errorf(`%w; for an optional key, write: index MAP "KEY" | default VALUE`, err)
		}
	}
	return r.output.Bytes(), err
}

// reportZeros warns about the lines that have treated a document's 0 as false for the first time.
func (t *Template) reportZeros(lines map[int]bool, warn func(string)) {
	maps.DeleteFunc(lines, func(line int, _ bool) bool { return t.zeroLines[line] })
	maps.Copy(t.zeroLines, lines)
	if len(lines) > 0 {
		numbers := strings.ReplaceAll(strings.Trim(fmt.Sprint(slices.Sorted(maps.Keys(lines))), "[]"), " ", ", ")
		warn(fmt.Sprintf("the template %s treats a document's 0 as false in line %s, unlike Grove 0.7.0; to keep the 0, write "+
			"{{VALUE | default FALLBACK}} instead of 'or' or 'with', or test with {{if ne VALUE nil}}", t.parsed.Name(), numbers))
	}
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
