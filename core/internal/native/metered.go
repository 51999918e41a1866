package native

import (
	"encoding/json"

	"github.com/grove-coordination/grove/sdk/validators/schema"
)

// HasMeteredSchema reports whether a rule has a schema that compiles, and that release 0.5.0 refuses. Call [CheckNew] first.
func HasMeteredSchema(r Rule) bool {
	if r.Builtin != "json-schema" {
		return isMetered(r.Schema)
	}
	var list []struct{ Schema json.RawMessage }
	if json.Unmarshal(r.Settings, &list) != nil {
		return isMetered(r.Settings)
	}
	for _, entry := range list {
		if isMetered(entry.Schema) {
			return true
		}
	}
	return false
}

func isMetered(text []byte) bool {
	s, err := schema.Compile(text)
	return err == nil && s.Metered()
}
