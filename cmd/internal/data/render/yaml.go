package render

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Limits of a YAML document with its aliases expanded.
const maxYAMLValues, maxYAMLDepth = 2_000_000, 1000

// parseYAML returns the same types as parseJSON. Scalars that JSON cannot express, such as dates and 0644, stay strings.
func parseYAML(text string) (any, error) {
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
	return new(yamlReader).value(document.Content[0], 0)
}

// yamlReader converts the nodes of one document. The library's Decode takes quadratic time for the keys of a mapping.
type yamlReader struct{ values int }

func (r *yamlReader) value(n *yaml.Node, depth int) (value any, err error) {
	r.values++
	switch tag := n.ShortTag(); {
	case r.values > maxYAMLValues || depth > maxYAMLDepth:
		return nil, fmt.Errorf("the YAML document has more than %d values or %d levels", maxYAMLValues, maxYAMLDepth)
	case n.Kind == yaml.AliasNode:
		return r.value(n.Alias, depth+1)
	case n.Kind == yaml.MappingNode:
		return r.mapping(n, depth+1)
	case n.Kind == yaml.SequenceNode:
		items := make([]any, len(n.Content))
		for i := 0; i < len(items) && err == nil; i++ {
			items[i], err = r.value(n.Content[i], depth+1)
		}
		return items, err
	case tag == "!!null" || tag == "!!bool" || tag == "!!binary":
		err = n.Decode(&value)
		return value, err
	case (tag == "!!int" || tag == "!!float") && json.Valid([]byte(n.Value)):
		return numberOf(json.Number(n.Value)), nil
	}
	return n.Value, nil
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
			}
		}
	}
	return fields, nil
}
