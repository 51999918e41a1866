package admit

import (
	"fmt"

	"github.com/grove-coordination/grove/core/internal/native/document"
)

// FormatWarning returns a warning if the rule parses data and names no format, or names JSON and accepts YAML.
// Otherwise it returns "". Only for a missing format does it call sample, which returns some stored values.
func (r *Rule) FormatWarning(sample func() [][]byte) string {
	if r.Format == "json" && r.Schema == nil {
		if u := r.usage(); u.ParsedElse && !u.ParsedNew {
			return "the rule accepts data that is not JSON, because after.data(), before.data() and params also read YAML: " +
				"add a schema, or a check that reads new, such as `new.weight >= 0`"
		}
	}
	if r.Format != "" || r.Schema == nil && !r.usage().Parsed {
		return ""
	}
	const warning = `the rule names no format, so it also accepts YAML, in which a line such as "404: Not Found" is an object. `
	values := sample()
	format, count := document.Guess(values)
	if format == "" {
		return warning + "Name the format that your programs read, such as --format json ('format: json' in a rule file)"
	}
	return warning + fmt.Sprintf("%d of %d sampled values look like %s: add --format %[3]s ('format: %[3]s' in a rule file)",
		count, len(values), format)
}
