package rulefolder

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/cmd/internal/rules/modulefile"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// Rule holds what the file of a rule says.
type Rule struct {
	Name  string
	File  string
	Cases string                     // the file with its test cases, or ""
	Keys  map[string]json.RawMessage // the keys that have their value in the file
	Files map[string]string          // the keys that name another file, or the address of a module

	Engine string // the script engine that the key module names, or ""
}

// knownKeys lists the keys of a rule's file, in the order in which [Render] writes them.
var knownKeys = func() []string {
	keys := []string{"paths", "exclude"}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[admit.Rule]()) {
		key, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if !slices.Contains([]string{"", "-", "paths", "exclude", "before", "previous"}, key) && !isHiddenKey(key) {
			keys = append(keys, key)
		}
	}
	return keys
}()

func isHiddenKey(key string) bool {
	_, hidden := rules.HiddenKeys[key]
	return hidden
}

func readRule(name, file string) (*Rule, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}
	r := &Rule{Name: name, File: file, Keys: map[string]json.RawMessage{}, Files: map[string]string{}}
	if _, err = parse.Name(name); err == nil {
		err = r.parse(text)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %s", file, parse.OneLine(err))
	}
	return r, nil
}

func (r *Rule) parse(text string) error {
	document, err := parse.YAMLDocument(text)
	switch {
	case err != nil && strings.Contains(text, ": !"):
		return fmt.Errorf("%w; if a value begins with !, put the value in quotes", err)
	case err != nil:
		return quoteHint(err, text)
	case document == nil || document.Content[0].Kind != yaml.MappingNode:
		return errors.New("the file must have the keys of one rule, such as paths")
	}
	var nodes map[string]yaml.Node
	if err := document.Decode(&nodes); err != nil {
		return err
	}
	lines := source(strings.Split(text, "\n"))
	for _, key := range slices.Sorted(maps.Keys(nodes)) {
		node := nodes[key]
		if !slices.Contains(knownKeys, key) && !isHiddenKey(key) {
			return fmt.Errorf("line %d: a rule has no key %.40q; its keys are %s", lineOf(document, key), key, strings.Join(knownKeys, ", "))
		}
		value, err := lines.value(&node)
		if err != nil {
			return quoteHint(err, text)
		}
		if key == "checks" {
			if err := checkKeys(&node); err != nil {
				return err
			}
		}
		if err := r.set(key, value); err != nil {
			return fmt.Errorf("line %d: %s: %w", lineOf(document, key), key, err)
		}
	}
	return nil
}

// quoteHint adds the way out to an error of YAML, if a message begins with a quoted value and so looks like a mapping.
func quoteHint(err error, text string) error {
	if strings.Contains(text, "message: {{") {
		return fmt.Errorf("%w; if a message begins with {{, put the message in quotes", err)
	}
	return err
}

// checkKeys refuses an unknown key in a list of checks.
func checkKeys(list *yaml.Node) error {
	for _, check := range list.Content {
		for i := 0; check.Kind == yaml.MappingNode && i < len(check.Content); i += 2 {
			if key := check.Content[i]; !slices.Contains([]string{"cel", "message", "warn", "<<"}, key.Value) {
				return fmt.Errorf("line %d: a check has no key %.40q; its keys are cel, message and warn", key.Line, key.Value)
			}
		}
	}
	return nil
}

// lineOf returns the line of a key at the top of a document.
func lineOf(document *yaml.Node, key string) int {
	for pair := range slices.Chunk(document.Content[0].Content, 2) {
		if pair[0].Value == key {
			return pair[0].Line
		}
	}
	return document.Line
}

// set adds a key to the rule, after it has checked the type of the value.
func (r *Rule) set(key string, value any) error {
	text, isText := value.(string)
	switch {
	case value == nil || isText && text == "":
		return errors.New("the key has no value")
	case key == "descriptors" && !isText:
		return errors.New("expected the name of a file")
	case key == "module" && modulefile.IsAddress(text):
		r.Files[key] = text
		return nil
	case key == "module" && modulefile.IsEngine(filepath.Dir(r.File), text):
		r.Engine = text
		return nil
	case isText && (key == "module" || key == "schema" || key == "descriptors" || key == "settings" && !strings.Contains(text, "\n")):
		if r.Files[key] = filepath.FromSlash(text); !filepath.IsAbs(r.Files[key]) {
			r.Files[key] = filepath.Join(filepath.Dir(r.File), text)
		}
		return nil
	}
	alone, err := json.Marshal(map[string]any{key: value})
	if err != nil {
		return err
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](json.Unmarshal(alone, new(admit.Rule))); ok {
		return fmt.Errorf("expected %s, and found %s", typeName(wrong.Type), strings.NewReplacer("array", "list", "object", "mapping").Replace(wrong.Value))
	}
	r.Keys[key], err = json.Marshal(value)
	return err
}

func typeName(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "a string in quotes"
	case reflect.Slice:
		return "a list"
	case reflect.Struct, reflect.Map:
		return "a mapping"
	case reflect.Bool:
		return "true or false"
	}
	return "a whole number"
}

// source holds the lines of a YAML text.
type source []string

// value returns a node as a value for JSON. It refuses a tag, which is more likely the beginning of an expression.
func (s source) value(n *yaml.Node) (any, error) {
	if tagged := s.firstTagged(n); tagged != nil {
		return nil, fmt.Errorf("line %d: YAML drops a ! at the start of a value: put the value in quotes", tagged.Line)
	}
	return parse.YAMLValue(n)
}

// firstTagged returns the first node in a value that has a tag, or nil.
func (s source) firstTagged(n *yaml.Node) *yaml.Node {
	if s.hasTag(n) {
		return n
	}
	for _, part := range n.Content {
		if tagged := s.firstTagged(part); tagged != nil {
			return tagged
		}
	}
	return nil
}

// hasTag reports whether a value begins with "!". The parser keeps no trace of the one in "! has(new.a)", although it
// reverses the expression.
func (s source) hasTag(n *yaml.Node) bool {
	if n.Style&yaml.TaggedStyle != 0 {
		return true
	}
	if n.Kind != yaml.ScalarNode || n.Line < 1 || n.Line > len(s) || !strings.Contains(s[n.Line-1], "!") {
		return false
	}
	line := []rune(s[n.Line-1])
	return n.Column >= 1 && n.Column <= len(line) && line[n.Column-1] == '!'
}
