package validator

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// readSettings reads the settings of a module from a file: as JSON if the file is valid JSON, and otherwise as text. A
// file named .json must be JSON. A directory holds Rego policies.
func readSettings(file string) (json.RawMessage, error) {
	if file == "" {
		return nil, nil
	}
	if isDirectory(file) {
		return readPolicies(file)
	}
	text, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}
	err = admit.CheckJSON([]byte(text))
	if errors.Is(err, admit.ErrTwice) || err != nil && strings.EqualFold(filepath.Ext(file), ".json") {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if err != nil {
		return json.Marshal(text)
	}
	return json.RawMessage(text), nil
}
