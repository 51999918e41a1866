package parse

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"strings"

	"go.yaml.in/yaml/v3"
)

// YAMLValue returns a node as a value for JSON. Numbers keep their digits, and dates and keys become texts.
func YAMLValue(n *yaml.Node) (value any, err error) {
	switch tag := n.ShortTag(); {
	case n.Kind == yaml.DocumentNode:
		return YAMLValue(n.Content[0])
	case n.Kind == yaml.AliasNode:
		return YAMLValue(n.Alias)
	case n.Kind == yaml.MappingNode:
		return yamlMapping(n)
	case n.Kind == yaml.SequenceNode:
		list := make([]any, len(n.Content))
		for i := 0; i < len(list) && err == nil; i++ {
			list[i], err = YAMLValue(n.Content[i])
		}
		return list, err
	case tag == "!!timestamp":
		return n.Value, nil
	case (tag == "!!int" || tag == "!!float") && json.Valid([]byte(n.Value)):
		return json.Number(n.Value), nil
	}
	err = n.Decode(&value)
	if f, ok := value.(float64); ok {
		if math.IsInf(f, 0) || math.IsNaN(f) {
			return nil, fmt.Errorf("line %d: JSON has no number %s", n.Line, n.Value)
		}
		if whole, ok := new(big.Int).SetString(strings.ReplaceAll(n.Value, "_", ""), 10); ok {
			return json.Number(whole.String()), nil
		}
	}
	return value, err
}

func yamlMapping(n *yaml.Node) (map[string]any, error) {
	for i := 0; i < len(n.Content); i += 2 {
		if key := n.Content[i]; key.Kind == yaml.MappingNode || key.Kind == yaml.SequenceNode {
			return nil, fmt.Errorf("line %d: a key must be a text", key.Line)
		}
	}
	var nodes map[string]yaml.Node // follows merge keys
	if err := n.Decode(&nodes); err != nil {
		return nil, err
	}
	values := make(map[string]any, len(nodes))
	for key, node := range nodes {
		value, err := YAMLValue(&node)
		if err != nil {
			return nil, err
		}
		values[key] = value
	}
	return values, nil
}
