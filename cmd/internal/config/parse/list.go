package parse

import (
	"errors"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// List returns the items of a YAML list, or of a text with commas or newlines between them. As in YAML, the text can have
// brackets around it, and an item with a comma needs quotes.
func List(value any) ([]string, error) {
	if items, ok := value.([]any); ok {
		return yamlItems(items)
	}
	s, err := Text(value)
	if err != nil {
		return nil, errors.New("must be a list")
	}
	if inner, ok := strings.CutPrefix(s, "["); ok && strings.HasSuffix(inner, "]") {
		s = strings.TrimSuffix(inner, "]")
	}
	var out []string
	for s != "" {
		var item string
		item, s = cutItem(textfile.Trim(s))
		if item != "" {
			out = append(out, item)
		}
	}
	return out, nil
}

// yamlItems returns the items of a YAML list as texts. YAML decodes an item such as "bob: secret" as a map, which yamlItems
// turns back into bob:secret.
func yamlItems(items []any) ([]string, error) {
	var out []string
	for i, item := range items {
		if pair, ok := item.(map[string]any); ok && len(pair) == 1 {
			for name, value := range pair {
				if s, err := NonEmpty(value); err == nil {
					item = name + ":" + s
				}
			}
		}
		s, err := NonEmpty(item)
		if err != nil {
			return nil, fmt.Errorf("item %d: %w", i+1, err)
		}
		out = append(out, s)
	}
	return out, nil
}

// cutItem splits a list in text form into its first item and the rest.
func cutItem(s string) (item, rest string) {
	if end := quoteEnd(s); end > 0 {
		after := strings.TrimLeft(s[end:], " \t")
		if after == "" || after[0] == ',' || after[0] == '\n' {
			if yaml.Unmarshal([]byte(s[:end]), &item) == nil {
				return item, strings.TrimLeft(after, ",\n")
			}
		}
	}
	end := strings.IndexAny(s, ",\n")
	if end < 0 {
		return textfile.Trim(s), ""
	}
	return textfile.Trim(s[:end]), s[end+1:]
}

// quoteEnd returns the length of the quoted text at the start of s, or 0 if there is none.
func quoteEnd(s string) int {
	if s == "" || s[0] != '"' && s[0] != '\'' {
		return 0
	}
	for i := 1; i < len(s); i++ {
		switch {
		case s[0] == '"' && s[i] == '\\', s[0] == '\'' && strings.HasPrefix(s[i:], "''"):
			i++ // an escaped character
		case s[i] == s[0]:
			return i + 1
		}
	}
	return 0
}

// unquote removes the quotes around s, unless s has more of them or a backslash.
func unquote(s string) string {
	if len(s) >= 2 && quoteEnd(s) == len(s) && !strings.Contains(s, "\\") && strings.Count(s, s[:1]) == 2 {
		return textfile.Trim(s[1 : len(s)-1])
	}
	return s
}
