package admit

import (
	"fmt"
	"slices"
	"sync"

	"github.com/grove-coordination/grove/core/admit/native"
	"github.com/grove-coordination/grove/core/admit/native/document"
	"github.com/grove-coordination/grove/core/admit/native/mismatch"
	"github.com/grove-coordination/grove/core/admit/native/weakness"
)

// Weaknesses returns one line for each way in which the rule checks less than it seems to: those that it has in any case,
// and those that it has without the key strict. It returns none for a rule that the server would not take.
func (r *Rule) Weaknesses() (always, unlessStrict []string) {
	if native.CheckNew(r.native()) != nil {
		return nil, nil
	}
	if r.Builtin != "" {
		if _, err := native.Load(r.native()); err != nil {
			return nil, nil
		}
	}
	parts := weakness.Rule{Paths: r.Paths, Kinds: r.Kinds, Builtin: r.Builtin, Settings: r.settings(), Schema: r.Schema}
	parts.Expressions, parts.Exclude = r.expressions(), r.Exclude
	report := weakness.Find(parts)
	return report.Always, report.UnlessStrict
}

// weakReport describes the weaknesses of a rule in force.
type weakReport struct {
	text       string // "" for none
	upgradable bool   // the key strict would end all of them
	accepted   bool   // the author has accepted all of them
}

// firstWeakness returns a function that describes a weakness of the rule. It searches at its first call.
//
// Only the commands write the key edition, and they store a weak rule only with --allow-weak. So that key proves the
// author's consent, unless the rule lacks what the commands would have added or names a zone that they refuse.
func (r *Rule) firstWeakness() func() weakReport {
	return sync.OnceValue(func() weakReport {
		always, unlessStrict := r.Weaknesses()
		if r.Strict {
			unlessStrict = nil
		}
		zones := weakness.Zones(weakness.Rule{Schema: r.Schema, Expressions: r.expressions()})
		report := weakReport{upgradable: len(zones)+len(always) == 0}
		all := slices.Concat(zones, always, unlessStrict)
		if len(all) == 0 {
			return weakReport{}
		}
		report.text = all[0]
		if len(all) > 1 {
			report.text = fmt.Sprintf("%s (and %d more)", all[0], len(all)-1)
		}
		report.accepted = r.isEdition2() && len(all) == len(always)
		return report
	})
}

// Mismatches returns one line for each name or type in the rule that data of its format never has. Unlike
// [Rule.Weaknesses], they must make no command fail.
func (r *Rule) Mismatches() []string {
	if native.CheckNew(r.native()) != nil {
		return nil
	}
	return mismatch.Find(r.format(), r.Schema, r.expressions())
}

// FormatWarning returns a warning if the rule parses data and names no format. Otherwise it returns "". Only for a missing
// format does it call sample, which returns some stored values.
func (r *Rule) FormatWarning(sample func() [][]byte) string {
	if r.Format != "" || !r.ParsesData() {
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
