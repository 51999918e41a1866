package validator

import (
	"fmt"
	"slices"

	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/core/admit"
)

// withoutEffect returns a warning for each flag that does not change what a new rule does. Earlier releases have accepted
// these flags, so they are no errors.
func (s *source) withoutEffect(r *admit.Rule) (warnings []string) {
	for _, key := range []struct {
		flag string
		set  bool // in the rule
	}{
		{"settings", r.Settings != nil}, {"format", r.Format != ""}, {"params", r.Params != ""},
		{"descriptors", r.Descriptors != nil}, {"message-type", r.MessageType != ""}, {"defaults", r.Defaults}, {"ratchet", r.Ratchet},
	} {
		on, err := s.flags.GetBool(key.flag)
		switchedOff := err == nil && !on && s.flags.Changed(key.flag)
		switch {
		case key.set && (switchedOff || s.isEmpty(key.flag)):
			warnings = append(warnings, fmt.Sprintf("--%s has no effect: the file of cases sets that key of the rule", key.flag))
		case s.isEmpty(key.flag):
			warnings = append(warnings, fmt.Sprintf("--%s is empty, so the rule has the default", key.flag))
		}
	}
	return warnings
}

// forInstalled lists the flags of scan and replay that apply to an installed rule.
var forInstalled = []string{"edition", "exclude", "as", "from"}

// warnOfRuleFlags warns of the flags that describe a new rule, for a command that runs an installed rule.
func warnOfRuleFlags(out *cli.Output, flags *pflag.FlagSet, name string) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Changed && !slices.Contains(forInstalled, f.Name) {
			fmt.Fprintf(out.Stderr, "warning: --%s has no effect on the installed rule %s: to try a change, "+
				"give --dry-run to 'grove validator upgrade' or 'install'\n", f.Name, name)
		}
	})
}
