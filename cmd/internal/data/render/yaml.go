package render

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Limits of a YAML document with its aliases expanded.
const maxYAMLValues, maxYAMLDepth = 2_000_000, 1000

// yamlKeys holds the keys that are no strings, such as 80. The maps have them as strings, so that a template can name them.
type yamlKeys map[[2]any]any

func keyIn(fields map[string]any, name string) [2]any {
	return [2]any{reflect.ValueOf(fields).UnsafePointer(), name}
}

// parse returns the same types as parseJSON, and also literal and tagged.
func (keys yamlKeys) parse(text string) (any, error) {
	var document yaml.Node
	decoder := yaml.NewDecoder(strings.NewReader(text))
	switch err := decoder.Decode(&document); {
	case errors.Is(err, io.EOF):
		return nil, nil
	case err != nil:
		return nil, err
	case !errors.Is(decoder.Decode(new(yaml.Node)), io.EOF):
		return nil, errors.New("the text has more than one YAML document")
	}
	return (&yamlReader{keys: keys}).value(document.Content[0], 0)
}

// yamlReader converts the nodes of one document. The library's Decode takes quadratic time for the keys of a mapping.
type yamlReader struct {
	keys   yamlKeys
	values int
}

func (r *yamlReader) value(n *yaml.Node, depth int) (value any, err error) {
	r.values++
	switch {
	case r.values > maxYAMLValues || depth > maxYAMLDepth:
		return nil, fmt.Errorf("the YAML document has more than %d values or %d levels", maxYAMLValues, maxYAMLDepth)
	case n.Kind == yaml.AliasNode:
		return r.value(n.Alias, depth+1)
	case n.Kind == yaml.ScalarNode:
		return scalarOf(n), nil
	case n.ShortTag() != "!!map" && n.ShortTag() != "!!seq":
		return tagged{n}, nil
	case n.Kind == yaml.MappingNode:
		return r.mapping(n, depth+1)
	}
	items := make([]any, len(n.Content))
	for i := 0; i < len(items) && err == nil; i++ {
		items[i], err = r.value(n.Content[i], depth+1)
	}
	return items, err
}

func scalarOf(n *yaml.Node) any {
	text := literal(n.Value)
	switch tag := n.ShortTag(); {
	case tag == "!!merge", tag == "!!str" && (n.Style != 0 || !typedText.MatchString(n.Value)):
		return n.Value
	case n.Style&yaml.TaggedStyle != 0 && tag != (&yaml.Node{Kind: yaml.ScalarNode, Value: n.Value}).ShortTag():
		return withTruth(text, tagged{n})
	case tag == "!!null":
		return nil
	case tag == "!!bool":
		return strings.EqualFold(n.Value, "true")
	case json.Valid([]byte(text)) && !strings.ContainsAny(n.Value, "eE"):
		return withTruth(text, number(text))
	}
	return withTruth(text, text)
}

func (r *yamlReader) mapping(n *yaml.Node, depth int) (map[string]any, error) {
	fields := make(map[string]any)
	var merged []any
	for i := 0; i < len(n.Content); i += 2 {
		key := cmp.Or(n.Content[i].Alias, n.Content[i])
		value, err := r.value(n.Content[i+1], depth)
		_, repeated := fields[key.Value]
		list, isList := value.([]any)
		switch isMerge := key.ShortTag() == "!!merge"; {
		case err != nil:
			return nil, err
		case repeated || key.Kind != yaml.ScalarNode:
			return nil, fmt.Errorf("line %d: a key must be a scalar, and unique", key.Line)
		case isMerge && isList:
			merged = append(merged, list...)
		case isMerge:
			merged = append(merged, value)
		default:
			fields[key.Value] = value
			if typed := reveal(scalarOf(key)); typed != key.Value {
				r.keys[keyIn(fields, key.Value)] = cmp.Or[any](typed, literal("null"))
			}
		}
	}
	for _, value := range merged { // own keys win, and then earlier mappings
		defaults, ok := value.(map[string]any)
		if !ok {
			return nil, fmt.Errorf("line %d: the key << needs mappings", n.Line)
		}
		for key, value := range defaults {
			if _, present := fields[key]; !present {
				fields[key] = value
				if typed, ok := r.keys[keyIn(defaults, key)]; ok {
					r.keys[keyIn(fields, key)] = typed
				}
			}
		}
	}
	return fields, nil
}
