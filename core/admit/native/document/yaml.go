package document

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"math/big"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/sdk/validators/schema"
)

// Aliases may add this many values, and bytes of text, to those that the data spells out.
const maxAliased = 1 << 20

func parseYAML(data []byte) (any, error) { return newConverter(data).document(data) }

func parseYAMLDocuments(data []byte) (any, error) { return newConverter(data).documents(data) }

func (c *converter) document(data []byte) (any, error) {
	if err := checkUTF8(data); err != nil {
		return nil, err
	}
	var root, second yaml.Node
	decoder := yaml.NewDecoder(bytes.NewReader(asYAML11(data)))
	switch err := decoder.Decode(&root); {
	case errors.Is(err, io.EOF) && hasComment(data):
		return nil, nil
	case err != nil:
		return nil, yamlError(data, err)
	}
	switch err := decoder.Decode(&second); {
	case err == nil:
		return nil, fmt.Errorf("line %d: there is more than one document, which needs a rule with the format yaml-documents", second.Line)
	case !errors.Is(err, io.EOF):
		return nil, yamlError(data, err)
	}
	c.prepare(&root)
	return c.value(root.Content[0], 0)
}

// hasComment reports whether YAML without a value has a comment. Otherwise it is blank, as after a template has failed.
func hasComment(data []byte) bool { return bytes.ContainsRune(data, '#') }

// documents returns the list of the documents. It leaves out empty ones, as after a last "---".
func (c *converter) documents(data []byte) (any, error) {
	if err := checkUTF8(data); err != nil {
		return nil, err
	}
	list := []any{}
	decoder := yaml.NewDecoder(bytes.NewReader(asYAML11(data)))
	for {
		var root yaml.Node
		switch err := decoder.Decode(&root); {
		case errors.Is(err, io.EOF) && (len(list) > 0 || hasComment(data)):
			return list, nil
		case err != nil:
			return nil, yamlError(data, err)
		}
		c.prepare(&root)
		value, err := c.value(root.Content[0], 1)
		if err != nil {
			return nil, err
		}
		if value != nil || root.Content[0].Value != "" {
			list = append(list, value)
		}
	}
}

// HasOnlyComments reports whether data has no other lines than blank lines and comments of YAML. With markers, it also
// accepts the lines that separate documents.
func HasOnlyComments(data []byte, markers bool) bool {
	for line := range bytes.Lines(withoutBOM(data)) {
		line, _, _ = bytes.Cut(line, []byte("#"))
		line = bytes.TrimSpace(line)
		if len(line) > 0 && (!markers || string(line) != "---" && string(line) != "...") {
			return false
		}
	}
	return true
}

// yamlError returns an error of the library with a line. The library omits the first line, and that of two kinds of error.
func yamlError(data []byte, err error) error {
	text, offset := strings.TrimPrefix(err.Error(), "yaml: "), 0
	switch {
	case errors.Is(err, io.EOF):
		return errors.New("there is no data")
	case strings.HasPrefix(text, "line "):
		return errors.New(text)
	case strings.HasPrefix(text, "unknown anchor '"):
		offset = bytes.Index(data, []byte("*"+strings.Split(text, "'")[1]))
	case strings.HasPrefix(text, "control characters"):
		offset = bytes.IndexFunc(data, func(r rune) bool {
			return unicode.IsControl(r) && !strings.ContainsRune("\t\n\r\u0085", r) || r == 0xFFFE || r == 0xFFFF
		})
	}
	return errorAt(data, max(offset, 0), errors.New(text))
}

// converter turns YAML nodes into values. The library's own conversion takes quadratic time for the keys of a mapping.
type converter struct {
	room  int        // for values and bytes of text
	alias *yaml.Node // the outermost one that is being expanded, or nil

	prepare func(root *yaml.Node) // adds to other for a document
	other   map[*yaml.Node]any    // the scalars and merge keys that another reader sees differently
}

func newConverter(data []byte) *converter {
	return &converter{room: 2*len(data) + min(100*len(data), maxAliased), prepare: func(*yaml.Node) {}}
}

func (c *converter) value(n *yaml.Node, depth int) (any, error) {
	if c.room -= 1 + len(n.Value); c.room < 0 {
		return nil, fmt.Errorf("line %d: its aliases make it too large", cmp.Or(c.alias, n).Line)
	}
	switch {
	case n.Kind == yaml.AliasNode:
		outer := c.alias
		c.alias = cmp.Or(outer, n)
		value, err := c.value(n.Alias, depth)
		c.alias = outer
		return value, err
	case n.Kind == yaml.ScalarNode:
		if value := c.other[n]; value != nil {
			return value, nil
		}
		return scalar(n)
	case depth == schema.MaxDepth:
		return nil, fmt.Errorf("line %d: %w", n.Line, schema.ErrTooDeep)
	case n.Kind == yaml.MappingNode:
		return c.mapping(n, depth+1)
	}
	list := make([]any, len(n.Content))
	for i, item := range n.Content {
		var err error
		if list[i], err = c.value(item, depth+1); err != nil {
			return nil, err
		}
	}
	return list, nil
}

func (c *converter) mapping(n *yaml.Node, depth int) (any, error) {
	object := make(map[string]any, len(n.Content)/2)
	var merged []any
	replaced := false // a merge has replaced the keys before it
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		c.room -= len(key.Value)
		value, err := c.value(n.Content[i+1], depth)
		_, twice := object[key.Value]
		switch list, isList := value.([]any); {
		case err != nil:
			return nil, err
		case key.Kind != yaml.ScalarNode:
			return nil, fmt.Errorf("line %d: a key must be a text or a number", key.Line)
		case isMerge(key):
			if !isList {
				list = []any{value}
			}
			if c.other[key] != nil {
				replaced = true
				for _, each := range slices.Backward(list) {
					defaults, _ := each.(map[string]any)
					maps.Copy(object, defaults)
				}
			}
			merged = append(merged, list...)
		case twice && !replaced:
			return nil, fmt.Errorf("line %d: the mapping has the key %.100q twice", key.Line, key.Value)
		default:
			object[key.Value] = value
		}
	}
	for _, each := range merged {
		defaults, ok := each.(map[string]any)
		if !ok {
			return nil, fmt.Errorf("line %d: << must name a mapping", n.Line)
		}
		for key, value := range defaults {
			if _, own := object[key]; !own {
				object[key] = value
			}
		}
	}
	return object, nil
}

// largeInteger returns all digits of a number that the library has rounded to a double, if it is a large one.
func largeInteger(text string, rounded float64) (json.Number, bool) {
	if math.Abs(rounded) < 1<<53 || len(text) > maxDigits {
		return "", false
	}
	text = strings.TrimPrefix(strings.ReplaceAll(text, "_", ""), "+")
	if whole, ok := new(big.Int).SetString(text, 10); ok {
		return json.Number(whole.String()), true
	}
	_, err := schema.ParseJSON([]byte(text))
	return json.Number(text), err == nil
}

// maxDigits limits the text that largeInteger parses. A double has up to 309 digits, with _ between them in YAML.
const maxDigits = 1000

// scalar converts null, booleans and numbers. Everything else, also a date, is text.
func scalar(n *yaml.Node) (any, error) {
	switch n.ShortTag() {
	case "!!null", "!!bool", "!!int", "!!float":
	default:
		return n.Value, nil
	}
	var value any
	if err := n.Decode(&value); err != nil {
		return nil, fmt.Errorf("line %d: the value does not fit its tag", n.Line)
	}
	switch number := value.(type) {
	case nil, bool:
		return value, nil
	case float64:
		if math.IsInf(number, 0) || math.IsNaN(number) {
			return nil, fmt.Errorf("line %d: JSON has no number %s", n.Line, n.Value)
		}
		if digits, ok := largeInteger(n.Value, number); ok {
			return digits, nil
		}
		if text := fmt.Sprint(number); !strings.ContainsAny(text, ".e") {
			return json.Number(text + ".0"), nil
		}
	}
	return json.Number(fmt.Sprint(value)), nil
}
