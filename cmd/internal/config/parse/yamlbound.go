package parse

import (
	"fmt"
	"slices"

	"go.yaml.in/yaml/v3"
)

const (
	maxYAMLDepth = 200      // levels of lists and mappings, also through aliases
	aliasFactor  = 100      // how many times larger than its text aliases may make a file,
	aliasBytes   = 16 << 20 // and how many bytes they may add beyond that
	valueBytes   = 16       // that a value counts beside its text
	fewKeys      = 16       // of a mapping in which the library may look for a repeated key
	partKeys     = 256      // of each part of a large mapping
)

// YAMLBound prepares the documents of one text, so that the library decodes them in a time that is linear in the text. The
// library alone compares each key of a mapping with every other, and copies a text for each alias of it.
type YAMLBound struct {
	split   bool // it has split a mapping
	room    int
	anchors map[*yaml.Node]extent
}

// extent holds the bytes and the levels of a value with its aliases expanded.
type extent struct{ size, depth int }

// NewYAMLBound returns the bound for a text of so many bytes.
func NewYAMLBound(size int) *YAMLBound {
	return &YAMLBound{room: aliasFactor*size + aliasBytes, anchors: make(map[*yaml.Node]extent)}
}

// Prepare refuses a document that is too deep or that its aliases make too large. It splits each large mapping into small
// ones, which a merge key joins.
func (b *YAMLBound) Prepare(document *yaml.Node) error {
	_, err := b.measure(document)
	return err
}

func (b *YAMLBound) measure(n *yaml.Node) (extent, error) {
	e := extent{size: valueBytes + len(n.Value)}
	if n.Kind == yaml.AliasNode {
		target, complete := b.anchors[n.Alias]
		if !complete {
			return e, fmt.Errorf("line %d: the anchor %.40q contains itself", n.Line, n.Value)
		}
		e = target
	}
	if b.room -= e.size; b.room < 0 {
		return e, fmt.Errorf("line %d: the aliases make the file more than %d times as large", n.Line, aliasFactor)
	}
	for _, child := range n.Content {
		below, err := b.measure(child)
		if err != nil {
			return e, err
		}
		e = extent{e.size + below.size, max(e.depth, below.depth+1)}
	}
	if e.depth > maxYAMLDepth {
		return e, fmt.Errorf("line %d: the value is nested more than %d levels deep", n.Line, maxYAMLDepth)
	}
	if n.Anchor != "" {
		b.anchors[n] = e
	}
	if n.Kind == yaml.MappingNode && len(n.Content) > 2*fewKeys {
		return e, b.divide(n)
	}
	return e, nil
}

// divide refuses a repeated key, and replaces a large mapping by the merge of its parts.
func (b *YAMLBound) divide(mapping *yaml.Node) error {
	var own, merged []*yaml.Node
	lines := make(map[string]int, len(mapping.Content)/2)
	for pair := range slices.Chunk(mapping.Content, 2) {
		key, value := pair[0], pair[1]
		if first, twice := lines[key.Value]; twice {
			return fmt.Errorf("line %d: mapping key %.100q already defined at line %d", key.Line, key.Value, first)
		}
		switch lines[key.Value] = key.Line; {
		case key.ShortTag() != "!!merge":
			own = append(own, key, value)
		case value.Kind == yaml.SequenceNode:
			merged = value.Content
		default:
			merged = []*yaml.Node{value}
		}
	}
	if len(own) <= 2*partKeys {
		return nil
	}
	parts := &yaml.Node{Kind: yaml.SequenceNode, Line: mapping.Line}
	for part := range slices.Chunk(own, 2*partKeys) {
		parts.Content = append(parts.Content, &yaml.Node{Kind: yaml.MappingNode, Line: part[0].Line, Content: part})
	}
	parts.Content = append(parts.Content, merged...) // the first mapping with a key counts
	mapping.Content, b.split = []*yaml.Node{{Kind: yaml.ScalarNode, Tag: "!!merge", Value: "<<", Line: mapping.Line}, parts}, true
	return nil
}
