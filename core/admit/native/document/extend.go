package document

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Extend returns data with the keys that were added to the objects of its value. They follow the others, in sorted order.
// JSON keeps all its bytes. YAML keeps its comments and its order, and is indented anew.
func Extend(data []byte, extended any) ([]byte, error) {
	if json.Valid(data) {
		e := jsonExtender{data: data, decoder: json.NewDecoder(bytes.NewReader(data))}
		e.decoder.UseNumber()
		e.walk(extended)
		return append(e.out, data[e.copied:]...), nil
	}
	original, err := parseYAML(data)
	var root yaml.Node
	readable := asYAML11(data)
	if err != nil || yaml.Unmarshal(readable, &root) != nil {
		return nil, errors.New("the data is neither JSON nor YAML")
	}
	graft(root.Content[0], original, extended)
	keepMeaning(&root)
	var out bytes.Buffer
	if !bytes.Equal(readable, data) { // the encoder drops the directive, which tells other readers that "no" is a text
		out.WriteString("%YAML 1.2\n---\n")
	}
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if errors.Join(encoder.Encode(&root), encoder.Close()) == nil {
		if written, err := parseYAML(out.Bytes()); err == nil && same(written, extended) {
			return out.Bytes(), nil
		}
	}
	return nil, errors.New("the defaults cannot be added without changing other values, as where an alias shares a mapping: write the missing fields")
}

// jsonExtender copies valid JSON, and inserts keys.
type jsonExtender struct {
	data, out []byte
	copied    int // bytes of data
	decoder   *json.Decoder
}

// walk reads the next value. The data is valid, so the decoder has no errors.
func (e *jsonExtender) walk(extended any) {
	_, _ = e.decoder.Token()
	switch extended := extended.(type) {
	case []any:
		for _, item := range extended {
			e.walk(item)
		}
		_, _ = e.decoder.Token()
	case map[string]any:
		e.walkObject(extended)
		_, _ = e.decoder.Token()
	}
}

// walkObject reads the members of an object, and appends the missing ones with the white space of the first.
func (e *jsonExtender) walkObject(extended map[string]any) {
	missing, end := maps.Clone(extended), int(e.decoder.InputOffset())
	indent, comma, colon := "", "", ":"
	for e.decoder.More() {
		token, _ := e.decoder.Token()
		key, _ := token.(string)
		if comma == "" {
			if comma, indent = ",", spaceAt(e.data[end:]); bytes.HasPrefix(e.data[e.decoder.InputOffset():], []byte(": ")) {
				colon = ": "
			}
			if indent == "" || len(indent) > maxIndent {
				indent = colon[1:]
			}
		}
		e.walk(extended[key])
		delete(missing, key)
		end = int(e.decoder.InputOffset())
	}
	for _, key := range slices.Sorted(maps.Keys(missing)) {
		e.out = append(append(e.out, e.data[e.copied:end]...), comma+indent+toJSON(key)+colon+toJSON(missing[key])...)
		e.copied, comma = end, ","
	}
}

// maxIndent limits the white space that is repeated for each new key.
const maxIndent = 64

func spaceAt(text []byte) string {
	return string(text[:len(text)-len(bytes.TrimLeft(text, " \t\r\n"))])
}

func toJSON(value any) string {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value) // it was read from JSON
	return strings.TrimSuffix(text.String(), "\n")
}

// graft adds the keys to a node that its extended value has, and its original lacks. It spells out an alias that lacks some.
func graft(n *yaml.Node, original, extended any) {
	switch n.Kind {
	case yaml.AliasNode:
		if !same(original, extended) {
			*n = *toNode(extended)
		}
	case yaml.SequenceNode:
		for i, item := range n.Content {
			graft(item, original.([]any)[i], extended.([]any)[i])
		}
	case yaml.MappingNode:
		before, others := original.(map[string]any), maps.Clone(extended.(map[string]any))
		for i := 0; i+1 < len(n.Content); i += 2 {
			if key := n.Content[i]; key.ShortTag() != "!!merge" {
				graft(n.Content[i+1], before[key.Value], others[key.Value])
				delete(others, key.Value)
			}
		}
		for _, key := range slices.Sorted(maps.Keys(others)) {
			if merged, has := before[key]; !has || !same(merged, others[key]) {
				n.Content = append(n.Content, toNode(key), toNode(others[key]))
			}
		}
	}
}

// keepMeaning avoids two habits of the encoder: it spells out the tag of <<, and adds empty lines to folded text.
func keepMeaning(n *yaml.Node) {
	if n.Tag == "!!merge" {
		n.Tag = ""
	}
	if n.Style&yaml.FoldedStyle != 0 {
		n.Style ^= yaml.FoldedStyle | yaml.LiteralStyle
	}
	for _, child := range n.Content {
		keepMeaning(child)
	}
}

func toNode(value any) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode}
	switch value := value.(type) {
	case map[string]any:
		n.Kind = yaml.MappingNode
		for _, key := range slices.Sorted(maps.Keys(value)) {
			n.Content = append(n.Content, toNode(key), toNode(value[key]))
		}
	case []any:
		n.Kind = yaml.SequenceNode
		for _, item := range value {
			n.Content = append(n.Content, toNode(item))
		}
	case string:
		if n.Tag, n.Value = "!!str", value; !isPlainWord(value) {
			n.Style = yaml.DoubleQuotedStyle
		}
	default:
		n.Value = toJSON(value)
	}
	return n
}

// isPlainWord reports whether readers of all versions of YAML take a word without quotes as text. The encoder knows only
// 1.2.
func isPlainWord(text string) bool {
	word := strings.ToLower(text)
	return word != "" && word[0] >= 'a' && word[0] <= 'z' && !strings.Contains(word, "\n") &&
		!slices.Contains([]string{"y", "n", "yes", "no", "on", "off"}, word)
}

// same reports whether two values are equal. YAML may spell a number in another way.
func same(a, b any) bool {
	switch a := a.(type) {
	case map[string]any:
		b, ok := b.(map[string]any)
		return ok && maps.EqualFunc(a, b, same)
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, same)
	case json.Number:
		b, ok := b.(json.Number)
		x, _ := a.Float64()
		y, _ := b.Float64()
		return ok && x == y
	}
	return a == b
}
