package subtree

import (
	"bytes"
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
)

// tabBlock matches the beginning of a text whose first character is a tab, without an indentation indicator. The
// parser needs to be told the indentation of such a block.
var tabBlock = regexp.MustCompile(`(?m)^(  data: \|)([-+]?\r?\n    \t)`)

func newYAMLDecoder(text string) *yaml.Decoder {
	if strings.Contains(text, "\n    \t") { // the expression is slow
		text = tabBlock.ReplaceAllString(text, "${1}2${2}")
	}
	return yaml.NewDecoder(strings.NewReader(text))
}

// firstItem matches a text up to the dash of the first item of a list. Its group is the indentation.
var firstItem = regexp.MustCompile(`^(?: *(?:#.*)?\n|--- *\n)*( *)-[ \n]`)

// readYAML reads a text. The library parses only whole documents, so readYAML gives it a few items of the list at a time,
// as long as those mean the same without the others. The library gets the rest at once, and so finds each syntax error.
func (f *importFile) readYAML(text *pieces) error {
	bound := parse.NewYAMLBound(text.size)
	var lead string // takes the place of the items that are read, so that the rest continues a list at the same lines
	if start := firstItem.FindStringSubmatch(text.first(min(text.size, text.pieceBytes))); start != nil {
		indent := start[1]
		for {
			part := text.first(itemsOfPiece(text, indent))
			list := parseItems(part, text.breaks)
			if list == nil {
				break
			}
			if err := bound.Prepare(&yaml.Node{Kind: yaml.DocumentNode, Line: list.Line, Content: []*yaml.Node{list}}); err != nil {
				return err
			}
			if err := f.readYAMLNodes(list.Content); err != nil {
				return err
			}
			if lead == "" {
				lead = strings.Repeat("\n", list.Line-1) + indent + "- {}"
			}
			f.addComments(part)
			text.drop(len(part))
		}
	}
	rest := lead + strings.Repeat("\n", text.breaks-strings.Count(lead, "\n")) + text.first(text.size-text.offset)
	text.drop(text.size - text.offset)
	f.addComments(rest)
	return f.readDocuments(rest, bound, lead != "")
}

// itemsOfPiece returns the length of the text before the first line that begins like an item and is not in the first piece.
// It returns 0 if there is no such line.
func itemsOfPiece(text *pieces, indent string) (length int) {
	dashes := [][]byte{[]byte("\n" + indent + "- "), []byte("\n" + indent + "-\n")}
	for i, piece := range text.list {
		for _, dash := range dashes {
			if at := bytes.Index(piece, dash); i > 0 && at >= 0 {
				return length + at + 1
			}
		}
		length += len(piece)
	}
	return 0
}

// parseItems parses a part of a list that follows so many lines. It returns nil if the part alone is not valid, as when it
// ends within quotes, or if it affects what follows: by an anchor, the end of a document, or a line break other than \n.
func parseItems(part string, lines int) *yaml.Node {
	if slices.ContainsFunc([]string{"\n...", "\u0085", "\u2028", "\u2029"}, func(s string) bool { return strings.Contains(part, s) }) {
		return nil
	}
	var document yaml.Node
	decoder := newYAMLDecoder(part)
	if decoder.Decode(&document) != nil || !errors.Is(decoder.Decode(new(yaml.Node)), io.EOF) {
		return nil
	}
	list := document.Content[0]
	if list.Kind != yaml.SequenceNode || addLines(list, lines) {
		return nil
	}
	return list
}

// addLines adds to the line numbers of a tree, and reports whether it has an anchor.
func addLines(n *yaml.Node, lines int) (hasAnchor bool) {
	n.Line += lines
	for _, child := range n.Content {
		hasAnchor = addLines(child, lines) || hasAnchor
	}
	return hasAnchor || n.Anchor != ""
}

func (f *importFile) addComments(text string) {
	for line := range strings.Lines(text) {
		if line[0] == '#' {
			f.Comments = append(f.Comments, strings.Clone(line))
		}
	}
}

// readDocuments reads every document of a text. With hasLead, the first item is no node.
func (f *importFile) readDocuments(text string, bound *parse.YAMLBound, hasLead bool) error {
	decoder := newYAMLDecoder(text)
	for lists := 0; ; {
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
			if lists == 0 && hasLead {
				list.Content = list.Content[1:]
			}
			lists++
			if err := f.readYAMLNodes(list.Content); err != nil {
				return err
			}
		case list.ShortTag() != "!!null":
			return atLine(list.Line, errNoList)
		}
	}
}

func (f *importFile) readYAMLNodes(items []*yaml.Node) error {
	for i, item := range items {
		if err := f.readYAMLNode(item); err != nil {
			return err
		}
		items[i] = nil // it takes more memory than the node
	}
	return nil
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
