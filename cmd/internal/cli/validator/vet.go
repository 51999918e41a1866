package validator

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/sdk"
)

// vetting holds the flags that say how a command vets the rule that it writes.
type vetting struct {
	rules.Vetting
	strict bool // the user has asked for the key strict
}

func (v *vetting) addFlag(flags *pflag.FlagSet) {
	flags.BoolVar(&v.AllowWeak, "allow-weak", false, "accept a rule that checks less than it seems to, and print its weaknesses")
}

// run calls write, which vets a rule and stores it, and prints the warnings. If the cluster does not know the key strict, it
// tries again without it: for a finished validator, which has no other way to run there, and with --allow-weak.
func (v *vetting) run(out *cli.Output, write func() error) error {
	err := write()
	refusal, refused := errors.AsType[*sdk.Refusal](err)
	tooEarly := refused && (rules.NeedsLevel(err) && strings.Contains(refusal.Reason, "the key strict") || strings.Contains(refusal.Reason, `unknown field "strict"`))
	switch {
	case tooEarly && v.strict:
		return err
	case tooEarly && (v.AllowWeak || v.Rule.Builtin != ""):
		v.Lenient = true
		err = write()
	case tooEarly && !rules.NeedsLevel(err):
		return weakError{errors.New("the server runs an earlier release, which ignores parts of this schema: upgrade all members")}
	case tooEarly || errors.Is(err, rules.ErrWeak):
		return weakError{err}
	}
	if err == nil {
		for _, warning := range v.Warnings {
			fmt.Fprintln(out.Stderr, "warning:", warning)
		}
	}
	return err
}

// weakError adds the way out to the refusal of a weak rule. It hides a refusal of the server, which is complete.
type weakError struct{ cause error }

// Error implements error.
func (e weakError) Error() string {
	return withoutPath(e.cause).Error() + "; --allow-weak installs it with its weaknesses"
}

// withoutPath returns the refusal of a rule without the path of its node, which tells the user nothing.
func withoutPath(err error) error {
	if refusal, ok := errors.AsType[*sdk.Refusal](err); ok {
		return refusal
	}
	if errors.Is(err, sdk.CodeBadArguments) {
		return sdk.CodeBadArguments
	}
	return err
}
