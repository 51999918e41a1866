package validator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/cmd/internal/system/retry"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// installation holds the flags and arguments of 'grove validator install'.
type installation struct {
	rules.Named
	source  source
	vetting vetting
	impact  impactFlags
}

// These end the descriptions of --reads and --kind.
const (
	readsDefault = " (default: what it declares, or else tree)"
	kindsDefault = " (default: those that the module declares, or else all)"
)

func installCommand(env *cli.Env) *cobra.Command {
	var in installation
	cmd := &cobra.Command{
		Use:   "install NAME --path GLOB --schema FILE | --cel EXPRESSION | --builtin NAME | --module FILE",
		Short: "Install a rule, which applies a validator to paths",
		Long: "Create a rule that checks writes with a JSON Schema, an expression, a built-in validator or a WebAssembly module.\n" +
			"All servers enforce the rule. A rule with the same name is replaced, and kept for a rollback.\n\n" +
			"The rule sees only data that you may read, and refuses writes of other data.\n" +
			"With a login, only that user and operators can change the rule. Without one, every client can, and the\n" +
			"command prints a warning. The rule SPACE:NAME belongs to the owners of that space; the owner of one space can\n" +
			"leave out SPACE. 'grove manual validators' explains rules.",
		Args: cli.RangeArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			in.Name = args[0]
			if err := in.check(); err != nil {
				return fmt.Errorf("validator install %s: %w", in.Name, err)
			}
			ctx, cancel := timeout.With(cmd.Context(), env.Conn.Timeout)
			defer cancel()
			err := install(ctx, env, in)
			if err != nil {
				err = fmt.Errorf("validator install %s: %w", in.Name, err)
			}
			return cli.Fail(err)
		},
	}
	flags := cmd.Flags()
	in.source.addFlags(flags, env.Out)
	flags.StringArrayVar(&in.Paths, "path", nil, "check writes to paths that match `GLOB`, such as '/config/**'; can be repeated")
	addExcludeFlag(flags, &in.Exclude)
	flags.StringSliceVar(&in.Kinds, "kind", nil, "check these kinds of writes: create, set, delete, acl"+kindsDefault)
	flags.StringVar((*string)(&in.Mode), "mode", "enforce", "enforce; warn: accept the writes, tell the clients; audit: record refusals, accept the writes; off: do not check")
	flags.StringVar(&in.OnError, "on-error", "deny", "deny or allow the write when the module fails")
	flags.StringVar((*string)(&in.Reads), "reads", "", "what the module sees besides the write: none; old: the nodes that it changes; tree: all nodes"+readsDefault)
	flags.StringVar((*string)(&in.Super), "super", "judge", "`MODE` for the writes of superusers: 'judge' validates them, 'bypass' accepts and records them")
	flags.Uint64Var(&in.Fuel, "fuel", 0, "limit of the work for one write; 0: the server's default")
	flags.Uint64Var(&in.Memory, "memory", 0, "bytes of memory for an instance of the module; 0: the server's default")
	flags.IntVar(&in.Order, "order", 0, "rules run in ascending order, then by name")
	in.vetting.addFlag(flags)
	in.impact.addFlags(flags)
	if err := cmd.MarkFlagRequired("path"); err != nil {
		panic(err)
	}
	return cmd
}

// check validates the flags that need no server.
func (in *installation) check() error {
	err := rules.CheckName(in.Name)
	kind, kindErr := in.source.kind()
	if kind == "" {
		kindErr = cmp.Or(kindErr, errNoValidator)
	}
	errs := []error{err, kindErr}
	for _, flag := range []string{"params", "settings"} {
		if in.source.isEmpty(flag) {
			errs = append(errs, fmt.Errorf("--%s is empty: give it a value, or leave it out", flag))
		}
	}
	for _, path := range slices.Concat(in.Paths, in.Exclude) {
		_, err := sdk.ParseGlob(path)
		errs = append(errs, err)
	}
	for _, kind := range in.Kinds {
		errs = append(errs, checkFlagOneOf("kind", kind, "create", "set", "delete", "acl"))
	}
	errs = append(errs,
		checkFlagOneOf("mode", string(in.Mode), "enforce", "warn", "audit", "off"),
		checkFlagOneOf("on-error", in.OnError, "deny", "allow"),
		checkFlagOneOf("super", string(in.Super), "judge", "bypass"))
	if in.source.flags.Changed("reads") {
		errs = append(errs, checkFlagOneOf("reads", string(in.Reads), "none", "old", "tree"))
	}
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

func checkFlagOneOf(flag, value string, words ...string) error {
	if _, err := parse.OneOf(words...)(value); err != nil {
		return fmt.Errorf("--%s: %w", flag, err)
	}
	return nil
}

func install(ctx context.Context, env *cli.Env, in installation) error {
	if in.source.moduleFile == "" {
		in.Reads = cmp.Or(in.Reads, admit.ReadsNone)
	}
	r, err := in.source.candidate(ctx, in.Rule, &in.vetting)
	if err != nil {
		return err
	}
	return env.WithClient(ctx, func(c *client.Client) error {
		if in.Name, err = rules.FullName(ctx, c, in.Name, in.Paths...); err != nil {
			return err
		}
		r.name = in.Name
		in.vetting.ForWrite(ctx, c, "--allow-weak")
		switch installed, _, err := c.Get(ctx, in.Path()); {
		case err == nil:
			in.vetting.Replaces, _ = admit.ParseRule(in.Name, installed) // nil for a broken rule
		case errors.Is(err, sdk.CodeConnectionLoss):
			return err
		}
		return in.impact.change(ctx, env, c, r, func() error { return in.commit(ctx, env, c, r) })
	})
}

// commit stores the rule, and waits until the members are ready.
func (in *installation) commit(ctx context.Context, env *cli.Env, c *client.Client, r candidate) error {
	written := noteSlowWrite(env.Out)
	err := in.vetting.run(ctx, env.Out, c, func() error {
		rule, err := r.build()
		if err != nil {
			return err
		}
		if err := spellOut(ctx, c, &rule, r.module); err != nil {
			return err
		}
		return retry.IfLost(ctx, func() error { return rules.Install(ctx, c, rules.Named{Name: r.name, Rule: rule}, r.module) })
	})
	written()
	if err != nil {
		return withoutPath(err)
	}
	if r.module != nil {
		if err := awaitModules(ctx, env.Out, c, in.Name); err != nil {
			return err
		}
		noteTreeReads(ctx, env.Out, c, in.Name)
	}
	if rules.SpacePrefix(in.Name) != "" { // roles protect it, and no ACL
		return nil
	}
	return cli.WarnIfOpen(ctx, env.Out, c, in.Path(), admit.RulesRoot)
}
