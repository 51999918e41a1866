package subtree

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// fieldValues says what each key of a node takes.
var fieldValues = map[string]string{
	"path": "a text", "data": "a text", "data_base64": "a text", "acl": "a list of texts, such as [\"world:anyone:r\"]",
	"container": "true or false", "ttl": "a text, such as \"90s\"", "sequence": "a whole number",
	"spaces": "the names of spaces by their paths, such as {\"/shop\": \"shop\"}",
}

var (
	errNoList = errors.New("the file must be a list of nodes, as 'grove export' prints it")
	errNoNode = errors.New("a node must have keys, such as path and data")
)

func unknownKey(key string) error {
	return fmt.Errorf("a node has no key %q, only path, data, data_base64, acl, container, ttl, sequence and spaces", key)
}

func wrongValue(key string) error { return fmt.Errorf("%s must be %s", key, fieldValues[key]) }

func atLine(line int, err error) error { return fmt.Errorf("line %d: %w", line, err) }

// importFile collects the nodes of a file of 'grove export'.
type importFile struct {
	nodes []Node
	lines map[string]int // at which each node begins, by its path

	size, limit int // bytes of paths and data, which aliases can make more than those of the file; 0: no limit
}

// ErrTooLarge says that the nodes of a copy have more bytes than the caller allows.
var ErrTooLarge = errors.New("the nodes are too large")

// ParseFile returns the nodes of a file of 'grove export' with all their parents, as [Cluster.Plan] takes them. A limit
// above 0 bounds the bytes of their paths and data.
func ParseFile(name string, file []byte, limit int) ([]Node, error) {
	nodes, err := parseExport(name, file, limit)
	if err != nil {
		return nil, err
	}
	return WithParents(nodes, limit)
}

// parseExport parses a YAML or JSON file of 'grove export'. Its errors name the line.
func parseExport(name string, file []byte, limit int) ([]Node, error) {
	text, err := textfile.Decode(name, file)
	if err != nil {
		return nil, err
	}
	f := importFile{lines: make(map[string]int), limit: limit}
	if json.Valid([]byte(text)) {
		err = f.readJSON(text)
	} else {
		err = f.readYAML(text)
	}
	if err != nil {
		if name == "-" {
			name = "standard input"
		}
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return f.nodes, nil
}

func (f *importFile) add(line int, n *exportedNode) error {
	node, err := n.decode()
	if err != nil {
		return atLine(line, err)
	}
	if first, twice := f.lines[node.Path]; twice {
		return atLine(line, fmt.Errorf("the node %s is in line %d too", node.Path, first))
	}
	if f.size += len(node.Path) + len(node.Data); f.limit > 0 && f.size > f.limit {
		return atLine(line, ErrTooLarge)
	}
	f.nodes, f.lines[node.Path] = append(f.nodes, node), line
	return nil
}

// lineCounter finds the lines of ascending offsets in a text.
type lineCounter struct {
	text           string
	offset, breaks int
}

// lineOfValue returns the line of the first value that follows an offset.
func (c *lineCounter) lineOfValue(offset int64) int {
	at := len(c.text) - len(strings.TrimLeft(c.text[offset:], " \t\r\n,"))
	c.breaks, c.offset = c.breaks+strings.Count(c.text[c.offset:at], "\n"), at
	return c.breaks + 1
}

// readJSON reads a text that is valid JSON.
func (f *importFile) readJSON(text string) error {
	decoder, lines := json.NewDecoder(strings.NewReader(text)), lineCounter{text: text}
	if token, _ := decoder.Token(); token != json.Delim('[') {
		return atLine(lines.lineOfValue(0), errNoList)
	}
	for decoder.More() {
		line := lines.lineOfValue(decoder.InputOffset())
		if token, _ := decoder.Token(); token != json.Delim('{') {
			return atLine(line, errNoNode)
		}
		var n exportedNode
		fields := n.fields()
		for decoder.More() {
			keyLine := lines.lineOfValue(decoder.InputOffset())
			token, _ := decoder.Token()
			key := strings.ToLower(fmt.Sprint(token))
			if err := readField(fields, key, decoder.Decode); err != nil {
				return atLine(keyLine, err)
			}
		}
		if _, err := decoder.Token(); err != nil {
			return err
		}
		if err := f.add(line, &n); err != nil {
			return err
		}
	}
	return nil
}

// fields returns the fields of a node by their keys.
func (n *exportedNode) fields() map[string]any {
	return map[string]any{
		"path": &n.Path, "data": &n.Data, "data_base64": &n.Base64, "acl": &n.ACL, "container": &n.Container, "ttl": &n.TTL,
		"sequence": &n.Sequence, "spaces": &n.Spaces,
	}
}

// readField decodes the value of a key, and removes the key from fields.
func readField(fields map[string]any, key string, decode func(any) error) error {
	field, left := fields[key]
	switch {
	case fieldValues[key] == "":
		return unknownKey(key)
	case !left:
		return fmt.Errorf("the node has the key %s twice", key)
	case decode(field) != nil:
		return wrongValue(key)
	}
	delete(fields, key)
	return nil
}

// tabBlock matches the beginning of a text whose first character is a tab, without an indentation indicator. The
// parser needs to be told the indentation of such a block.
var tabBlock = regexp.MustCompile(`(?m)^(  data: \|)([-+]?\r?\n    \t)`)

// readYAML reads every document of a text.
func (f *importFile) readYAML(text string) error {
	decoder := yaml.NewDecoder(strings.NewReader(tabBlock.ReplaceAllString(text, "${1}2${2}")))
	for lists, bound := 0, parse.NewYAMLBound(text); ; {
		var document yaml.Node
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF) && lists == 0:
			return errors.New("the file is empty")
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return syntaxError(text, err)
		}
		if err := bound.Prepare(&document); err != nil {
			return err
		}
		switch list := document.Content[0]; {
		case list.Kind == yaml.SequenceNode:
			lists++
			for i, item := range list.Content {
				if err := f.readYAMLNode(item); err != nil {
					return err
				}
				list.Content[i] = nil // it takes more memory than the node
			}
		case list.ShortTag() != "!!null":
			return atLine(list.Line, errNoList)
		}
	}
}

func (f *importFile) readYAMLNode(item *yaml.Node) error {
	var n exportedNode
	var merged map[string]yaml.Node // follows aliases and merge keys
	if err := item.Decode(&merged); merged == nil && item.Kind != yaml.MappingNode {
		return atLine(item.Line, errNoNode)
	} else if problems, ok := errors.AsType[*yaml.TypeError](err); ok && strings.Contains(problems.Errors[0], "already defined") {
		return errors.New(problems.Errors[0]) // it has the line
	} else if err != nil {
		return atLine(item.Line, errNoNode)
	}
	fields := n.fields()
	for _, key := range slices.Sorted(maps.Keys(merged)) {
		value := merged[key]
		if key == "sequence" && value.ShortTag() == "!!float" { // the decoder would cut off the fraction
			return atLine(value.Line, wrongValue(key))
		}
		if err := readField(fields, key, value.Decode); err != nil {
			return atLine(value.Line, err)
		}
	}
	return f.add(item.Line, &n)
}

var (
	jsonBeginning = regexp.MustCompile(`^\s*\[\s*(\{\s*"|$)`)
	unknownAnchor = regexp.MustCompile(`^unknown anchor '(.*)'`)
)

// syntaxError returns the error of the parser for which the text was written, with its line.
func syntaxError(text string, yamlErr error) error {
	lineAt := func(offset int) int { return 1 + strings.Count(text[:max(offset, 0)], "\n") }
	if jsonBeginning.MatchString(text) {
		if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(text), new(json.RawMessage))); ok {
			return atLine(lineAt(int(syntax.Offset)-1), fmt.Errorf("no valid JSON: %w", syntax))
		}
	}
	err := errors.New(strings.TrimPrefix(parse.OneLine(yamlErr), "yaml: "))
	switch anchor := unknownAnchor.FindStringSubmatch(err.Error()); {
	case strings.HasPrefix(err.Error(), "line "):
		return err
	case anchor != nil:
		return atLine(lineAt(strings.Index(text, "*"+anchor[1])), err)
	case strings.Contains(err.Error(), "control characters"):
		return atLine(lineAt(strings.IndexFunc(text, func(r rune) bool { return unicode.IsControl(r) && !strings.ContainsRune("\t\r\n\u0085", r) })), err)
	}
	return atLine(1, err) // the parser does not name the first line
}
