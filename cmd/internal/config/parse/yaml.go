package parse

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"
)

// YAMLDocument parses the only document of a YAML text, or returns nil if it has none. A second document is an error unless
// it is empty. A [YAMLBound] has prepared the document.
func YAMLDocument(text string) (*yaml.Node, error) {
	document, err := onlyDocument(text)
	if document == nil {
		return nil, err
	}
	return document, NewYAMLBound(len(text)).Prepare(document)
}

// BoundedYAML returns a text with the same document, which a yaml.Decoder reads in linear time. It has other line numbers
// only if the document has a very large mapping.
func BoundedYAML(text string) (string, error) {
	document, err := onlyDocument(text)
	if document == nil {
		return text, err
	}
	bound := NewYAMLBound(len(text))
	if err := bound.Prepare(document); err != nil || !bound.split {
		return text, err
	}
	written, err := yaml.Marshal(document)
	return string(written), err
}

func onlyDocument(text string) (*yaml.Node, error) {
	var first *yaml.Node
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		next := &yaml.Node{}
		err := decoder.Decode(next)
		switch {
		case errors.Is(err, io.EOF):
			return first, nil
		case err != nil:
			return nil, explainTabs(text, err)
		case len(next.Content) == 1 && next.Content[0].ShortTag() == "!!null":
		case first != nil:
			return nil, fmt.Errorf("line %d: a second YAML document begins here, and only one is allowed", next.Content[0].Line)
		default:
			first = next
		}
	}
}

// explainTabs adds a hint to err if a line is indented with a tab. That causes most of the YAML errors that mention a token.
func explainTabs(text string, err error) error {
	number := 0
	for line := range strings.Lines(text) {
		number++
		if strings.HasPrefix(strings.TrimLeft(line, " "), "\t") && strings.TrimSpace(line) != "" {
			return fmt.Errorf("%w; line %d is indented with a tab, and YAML needs blanks", err, number)
		}
	}
	return err
}
