package validator

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/sdk"
)

// vetting holds the flags that say how a command vets the rule that it writes.
type vetting struct {
	rules.Vetting
}

func (v *vetting) addFlag(flags *pflag.FlagSet) {
	flags.BoolVar(&v.AllowWeak, "allow-weak", false, allowWeakUsage)
}

// run calls write, which vets a rule and stores it, and prints the warnings.
func (v *vetting) run(ctx context.Context, out *cli.Output, server rules.Requester, write func() error) error {
	if err := write(); err != nil {
		return err
	}
	v.conclude(ctx, out, server)
	return nil
}

// conclude prints the warnings about the last rule, including those that depend on the cluster.
func (v *vetting) conclude(ctx context.Context, out *cli.Output, server rules.Requester) {
	v.WarnOfFormat(ctx, server)
	v.warn(out)
}

// warn prints the warnings about the last rule.
func (v *vetting) warn(out *cli.Output) {
	for _, warning := range v.Warnings {
		fmt.Fprintln(out.Stderr, "warning:", warning)
	}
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
