package subtree

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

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

// File holds the content of a file of 'grove export'.
type File struct {
	Nodes    []Node
	Comments []string // the lines that begin with #
}

// importFile collects the nodes of a file of 'grove export'.
type importFile struct {
	File
	lines map[string]int // at which each node begins, by its path

	size, limit int // bytes of paths and data, which aliases can make more than those of the file; 0: no limit
}

// ErrTooLarge says that the nodes of a copy have more bytes than the caller allows.
var ErrTooLarge = errors.New("the nodes are too large")

// ParseFile reads a file of 'grove export', and adds all parents of its nodes, as a [Copy] has them. A limit above
// 0 bounds the bytes of their paths and data.
func ParseFile(name string, from io.Reader, limit int) (File, error) {
	file, err := parseExport(name, from, limit, pieceBytes)
	if err == nil {
		file.Nodes, err = WithParents(file.Nodes, limit)
	}
	return file, err
}

// parseExport parses a YAML or JSON file of 'grove export'. Its errors name the line. Only the whole text shows which
// of the two it is, so parseExport reads all of it first, and frees each piece when it has the nodes of that piece.
func parseExport(name string, from io.Reader, limit, pieceBytes int) (File, error) {
	text := &pieces{pieceBytes: pieceBytes}
	if err := textfile.Copy(text, name, from); err != nil {
		return File{}, err
	}
	f := importFile{lines: make(map[string]int), limit: limit}
	read := f.readYAML
	if isJSON(text.reader()) {
		read = f.readJSON
	}
	if err := read(text); err != nil {
		if name == "-" {
			name = "standard input"
		}
		return File{}, fmt.Errorf("%s: %w", name, err)
	}
	return f.File, nil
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
	f.Nodes, f.lines[node.Path] = append(f.Nodes, node), line
	return nil
}

// isJSON works like [json.Valid], but holds only one item of a list at a time.
func isJSON(text io.Reader) bool {
	decoder := json.NewDecoder(text)
	decoder.UseNumber()
	first, err := decoder.Token()
	if _, nests := first.(json.Delim); nests {
		var value json.RawMessage
		for err == nil && decoder.More() {
			if first == json.Delim('{') {
				_, err = decoder.Token()
			}
			if err == nil {
				err = decoder.Decode(&value)
			}
		}
		if err == nil {
			_, err = decoder.Token()
		}
	}
	if err != nil {
		return false
	}
	_, err = decoder.Token()
	return err == io.EOF
}

// lineOfValue drops the text before the first value that follows an offset, and returns the line of that value.
func lineOfValue(text *pieces, offset int64) int {
	text.drop(int(offset) - text.offset)
	for len(text.list) > 0 && strings.IndexByte(" \t\n,", text.list[0][0]) >= 0 {
		text.drop(1)
	}
	return text.breaks + 1
}

// readJSON reads a text that is valid JSON.
func (f *importFile) readJSON(text *pieces) error {
	decoder := json.NewDecoder(text.reader())
	if token, _ := decoder.Token(); token != json.Delim('[') {
		return atLine(lineOfValue(text, 0), errNoList)
	}
	for decoder.More() {
		line := lineOfValue(text, decoder.InputOffset())
		if token, _ := decoder.Token(); token != json.Delim('{') {
			return atLine(line, errNoNode)
		}
		var n exportedNode
		fields := n.fields()
		for decoder.More() {
			keyLine := lineOfValue(text, decoder.InputOffset())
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
