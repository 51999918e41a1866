package parse

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"
)

// YAMLDocument parses YAML. A second document is an error, unless it is empty.
func YAMLDocument(text string) (*yaml.Node, error) {
	var first *yaml.Node
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		next := &yaml.Node{}
		err := decoder.Decode(next)
		switch {
		case errors.Is(err, io.EOF):
			return first, nil
		case err != nil:
			return nil, adviseTab(text, err)
		case len(next.Content) == 1 && next.Content[0].ShortTag() == "!!null":
		case first != nil:
			return nil, fmt.Errorf("line %d: a second YAML document begins here, and only one is allowed", next.Content[0].Line)
		default:
			first = next
		}
	}
}

// adviseTab names the cause of most errors that speak of a token: YAML cannot be indented with tabs.
func adviseTab(text string, err error) error {
	number := 0
	for line := range strings.Lines(text) {
		number++
		if strings.HasPrefix(strings.TrimLeft(line, " "), "\t") && strings.TrimSpace(line) != "" {
			return fmt.Errorf("%w; line %d is indented with a tab, and YAML needs blanks", err, number)
		}
	}
	return err
}
