package validator

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// installation holds the flags and arguments of 'grove validator install'.
type installation struct {
	rule
	moduleFile   string
	settingsFile string
}

func installCommand(env *cli.Env) *cobra.Command {
	var in installation
	cmd := &cobra.Command{
		Use:   "install NAME --module FILE --path GLOB",
		Short: "Install a validator: a WebAssembly module that checks writes to some paths",
		Long: "Store a WebAssembly module in the tree, and create a rule that says which writes it checks. All servers enforce\n" +
			"the rule. A rule with the same name is replaced.\n\n" +
			"With --auth, only that user and auth.super can change the rule. Without --auth, every client can, and the\n" +
			"command prints a warning. 'grove manual validators' explains rules.",
		Args: cli.RangeArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			in.Name = args[0]
			if err := in.check(); err != nil {
				return fmt.Errorf("validator install %s: %w", in.Name, err)
			}
			ctx, cancel := cli.WithTimeout(cmd.Context(), env.Conn.Timeout)
			defer cancel()
			err := install(ctx, env, in)
			if err != nil {
				err = fmt.Errorf("validator install %s: %w", in.Name, err)
			}
			return cli.Fail(err)
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&in.moduleFile, "module", "", "`FILE` with the module")
	flags.StringArrayVar(&in.Paths, "path", nil, "check writes to paths that match `GLOB`, such as '/config/**'; can be repeated")
	flags.StringSliceVar(&in.Kinds, "kind", nil, "check these kinds of writes: create, set, delete, acl (default all)")
	flags.StringVar((*string)(&in.Mode), "mode", "enforce", "enforce; audit: record refusals, accept the writes; off: do not check")
	flags.StringVar(&in.OnError, "on-error", "deny", "deny or allow the write when the module fails")
	flags.StringVar((*string)(&in.Reads), "reads", "none", "what the module sees besides the write: none; old: the nodes that it changes; tree: all nodes")
	flags.StringVar(&in.settingsFile, "settings", "", "`FILE` with settings, which the module gets when it starts")
	flags.StringVar((*string)(&in.Super), "super", "judge", "judge the writes of auth.super, or bypass: accept and record them")
	flags.Uint64Var(&in.Fuel, "fuel", 0, "instructions that a call may execute; 0: the server's default")
	flags.Uint64Var(&in.Memory, "memory", 0, "bytes of memory for an instance of the module; 0: the server's default")
	flags.IntVar(&in.Order, "order", 0, "rules run in ascending order, then by name")
	for _, name := range []string{"module", "path"} {
		if err := cmd.MarkFlagRequired(name); err != nil {
			panic(err)
		}
	}
	return cmd
}

// check validates the flags that need no server.
func (in *installation) check() error {
	_, err := parse.Name(in.Name)
	errs := []error{err}
	for _, path := range in.Paths {
		_, err := sdk.ParseGlob(path)
		errs = append(errs, err)
	}
	for _, kind := range in.Kinds {
		errs = append(errs, checkFlagOneOf("kind", kind, "create", "set", "delete", "acl"))
	}
	errs = append(errs,
		checkFlagOneOf("mode", string(in.Mode), "enforce", "audit", "off"),
		checkFlagOneOf("on-error", in.OnError, "deny", "allow"),
		checkFlagOneOf("super", string(in.Super), "judge", "bypass"),
		checkFlagOneOf("reads", string(in.Reads), "none", "old", "tree"))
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
	code, err := os.ReadFile(in.moduleFile)
	if err != nil {
		return err
	}
	if in.Settings, err = readSettings(in.settingsFile); err != nil {
		return err
	}
	m := newModule(code)
	in.Module = m.digest
	return env.WithClient(ctx, func(c *client.Client) error {
		if err := cli.Retry(ctx, func() error { return in.install(ctx, c, m) }); err != nil {
			return explainRule(ctx, env.Admin, c, err)
		}
		return cli.WarnIfOpen(ctx, env.Out, c, in.path(), rulesRoot)
	})
}

// explainRule adds the reason to the error of a refused rule. If it cannot find the reason, it says why.
func explainRule(ctx context.Context, admin *cli.AdminClient, c *client.Client, err error) error {
	err = admin.ExplainDenial(ctx, c, err)
	if _, explained := errors.AsType[*cli.DenialError](err); errors.Is(err, sdk.CodeBadArguments) && !explained {
		if _, unknown := admin.Locate(ctx); unknown != nil {
			return fmt.Errorf("refused: %w; the reason is not known: %w", err, unknown)
		}
		return fmt.Errorf("refused: %w; --admin %s does not have the reason: check that it is the admin port of this server", err, admin.Address)
	}
	return err
}

// install uploads the module and writes the rule. It then deletes the modules that no rule uses any more: those of the
// replaced rule, or the new one if the server refused the rule.
func (in *installation) install(ctx context.Context, c *client.Client, m module) error {
	before, err := readRule(ctx, c, in.Name)
	if err != nil && !errors.Is(err, sdk.CodeNoNode) {
		return err
	}
	if err := m.upload(ctx, c); err != nil {
		return err
	}
	err = in.write(ctx, c)
	switch {
	case errors.Is(err, sdk.CodeBadArguments):
		_ = deleteUnusedModule(ctx, c, m.digest) // if this fails, the leader deletes the module after an hour
		return sdk.CodeBadArguments              // drop the path of the rule, which tells the user nothing
	case err == nil:
		return errors.Join(deleteUnusedModule(ctx, c, before.Module), deleteUnusedModule(ctx, c, before.Previous))
	}
	return err
}
