package config

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/knadh/koanf/providers/confmap"
	"github.com/knadh/koanf/v2"
	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// Document holds a configuration file, or a part of one, while a command edits it. Comments and the order of keys stay.
type Document struct {
	Name   string
	Values map[string]any // by key, as the file has them; Set changes them

	root *yaml.Node
}

// ParseDocument reads the content of a file as Load does, and refuses unknown keys. It does not check the values.
func ParseDocument(name string, data []byte) (*Document, error) {
	text, err := textfile.Decode(name, data)
	if err != nil {
		return nil, fmt.Errorf("configuration: %w", err)
	}
	sections, err := decodeFile(name, text)
	if err != nil {
		return nil, err
	}
	l := &loader{values: koanf.New("."), origin: map[string]string{}}
	if err := l.merge(confmap.Provider(sections, ""), func(string) string { return "file " + name }); err != nil {
		return nil, err
	}
	root, _ := parse.YAMLDocument(withPlainMargin(text)) // decodeFile has parsed it
	if root == nil {
		root = &yaml.Node{Kind: yaml.DocumentNode, Content: []*yaml.Node{{Kind: yaml.MappingNode}}}
	}
	return &Document{Name: name, Values: l.values.All(), root: withoutAliases(root)}, nil
}

// withoutAliases returns a copy of n in which no two keys share a value.
func withoutAliases(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return withoutAliases(n.Alias)
	}
	own := *n
	own.Anchor, own.Content = "", nil
	for _, child := range n.Content {
		own.Content = append(own.Content, withoutAliases(child))
	}
	return &own
}

// Keys returns the sorted keys.
func (d *Document) Keys() []string { return slices.Sorted(maps.Keys(d.Values)) }

// Text returns the value of a key, or "" if it is missing or is no text.
func (d *Document) Text(key string) string {
	text, _ := d.Values[key].(string)
	return text
}

// IsBlank reports whether the file has a key with nothing behind it, not even null.
func (d *Document) IsBlank(key string) bool {
	section, i := findKey(d.root.Content[0], key)
	return i >= 0 && d.Values[key] == nil && section.Content[i+1].Value == ""
}

// Set gives a key a value. With nil it deletes the key, so that the default applies.
func (d *Document) Set(key string, value any) {
	section, i := findKey(d.root.Content[0], key)
	if value == nil {
		delete(d.Values, key)
		if i >= 0 {
			section.Content = slices.Delete(section.Content, i, i+2)
		}
		return
	}
	d.Values[key] = value
	if i >= 0 {
		old := section.Content[i+1]
		section.Content[i+1] = valueNode(value)
		section.Content[i+1].LineComment = old.LineComment
		return
	}
	section = d.root.Content[0]
	if heading, rest, ok := strings.Cut(key, "."); ok {
		if _, i = findKey(section, heading); i < 0 {
			i, section.Content = len(section.Content), append(section.Content, valueNode(heading), &yaml.Node{})
		}
		if section, key = section.Content[i+1], rest; len(section.Content) == 0 {
			*section = yaml.Node{Kind: yaml.MappingNode}
		}
	}
	section.Content = append(section.Content, valueNode(key), valueNode(value))
}

// findKey returns the mapping that has a key, and the index of the key there. The index is -1 if the key is missing.
func findKey(section *yaml.Node, key string) (*yaml.Node, int) {
	for i := 0; i+1 < len(section.Content); i += 2 {
		name := section.Content[i].Value
		if name == key {
			return section, i
		}
		if rest, ok := strings.CutPrefix(key, name+"."); ok {
			if inner, at := findKey(section.Content[i+1], rest); at >= 0 {
				return inner, at
			}
		}
	}
	return nil, -1
}

// needsNoQuotes matches the values that YAML would quote only to keep them as text, which Load does anyway.
var needsNoQuotes = regexp.MustCompile(`^(true|false|\d+)$`)

// valueNode returns a decoded value as a user would write it, with a list of texts in one line.
func valueNode(value any) *yaml.Node {
	n := &yaml.Node{}
	_ = n.Encode(quoteLines(value)) // YAML can encode what it has decoded
	if needsNoQuotes.MatchString(n.Value) {
		n.Tag, n.Style = "", 0
	}
	if n.Kind == yaml.SequenceNode && !slices.ContainsFunc(n.Content, func(item *yaml.Node) bool { return item.Kind != yaml.ScalarNode }) {
		n.Style = yaml.FlowStyle
		for _, item := range n.Content {
			item.Style = yaml.DoubleQuotedStyle
		}
	}
	return n
}

// quoteLines returns a copy of a value in which texts with several lines have quotes. The library cannot read all blocks
// that it writes.
func quoteLines(value any) any {
	switch v := value.(type) {
	case string:
		if strings.Contains(v, "\n") {
			return &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.DoubleQuotedStyle, Value: v}
		}
	case []any:
		items := make([]any, len(v))
		for i := range v {
			items[i] = quoteLines(v[i])
		}
		return items
	case map[string]any:
		section := make(map[string]any, len(v))
		for key := range v {
			section[key] = quoteLines(v[key])
		}
		return section
	}
	return value
}

// sameYAML reports whether two values are written alike, as 1.0 and 1 are.
func sameYAML(a, b any) bool {
	x, errA := yaml.Marshal(quoteLines(a))
	y, errB := yaml.Marshal(quoteLines(b))
	return errA == nil && errB == nil && bytes.Equal(x, y)
}

// Bytes returns the content of the file, after it has checked that a server reads exactly the Values from it.
func (d *Document) Bytes() ([]byte, error) {
	var text bytes.Buffer
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	if err := errors.Join(encoder.Encode(d.root), encoder.Close()); err != nil {
		return nil, fmt.Errorf("%s: %w", d.Name, err)
	}
	if again, err := ParseDocument(d.Name, text.Bytes()); err != nil || !sameYAML(again.Values, d.Values) {
		return nil, fmt.Errorf("%s has a layout that this command cannot edit: write each key once, and without <<", d.Name)
	}
	return text.Bytes(), nil
}

// SameValue reports whether two values of a key mean the same. nil stands for the default.
func SameValue(key string, a, b any) bool {
	s := settings[slices.IndexFunc(settings, func(s setting) bool { return s.key == key })]
	var parsed [2]Config
	for i, value := range []any{a, b} {
		if value == nil {
			value = s.initial
		}
		if s.set(&parsed[i], value) != nil {
			return reflect.DeepEqual(a, b)
		}
	}
	return s.same(&parsed[0], &parsed[1])
}
