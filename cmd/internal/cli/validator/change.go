package validator

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/cmd/internal/system/retry"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk/client"
)

func upgradeCommand(env *cli.Env) *cobra.Command {
	from := source{expressions: checkFlags{removable: true}}
	var v vetting
	var exclude []string
	var strict bool
	var impact impactFlags
	cmd := &cobra.Command{
		Use:   "upgrade NAME --schema FILE | --cel EXPRESSION | --settings FILE | --module FILE ...",
		Short: "Change what a rule validates, and keep the previous version for rollback",
		Long: "Change the parts of a rule that the flags name, and keep the previous version for rollback.\n" +
			"Without flags, make an outdated rule work like a new rule.",
		Args: cli.RangeArgs(1, 1),
		RunE: ruleAction(env, rules.FindToChange, func(ctx context.Context, c *client.Client, name string) error {
			v.Edition = from.edition
			v.ForWrite(ctx, c, "--allow-weak")
			wanted, m, err := from.read(ctx)
			var widensReads bool
			switch {
			case err != nil:
				return err
			case strict:
				wanted["strict"] = rules.TrueOrNil(true)
			case len(wanted)+len(exclude) == 0 && v.Edition == 0:
				r, err := rules.Read(ctx, c, name)
				v.Renews = err != nil || !rules.IsRenewed(r.Rule)
				if widensReads = err == nil && r.HasOldDefaultReads(); widensReads {
					wanted["reads"] = defaultReads(ctx, c)
				} else if !v.Renews {
					return errors.New("name what changes: --schema, --cel, --message, --format, --builtin, --module or --settings")
				}
			}
			change := func(current []byte) ([]byte, error) {
				fitted, err := from.expressions.fit(wanted, from.flags, current)
				if err != nil {
					return nil, err
				}
				if err := addExclusions(fitted, current, exclude); err != nil {
					return nil, err
				}
				if err := fitToModule(ctx, c, fitted, current, m); err != nil {
					return nil, err
				}
				return v.Edit(fitted)(current)
			}
			r := candidate{name: name, build: rules.Changed(ctx, c, name, change), module: m, vetting: &v}
			return impact.change(ctx, env, c, r, func() error {
				err := v.run(ctx, env.Out, c, func() error {
					defer noteSlowWrite(env.Out)()
					return retry.IfLost(ctx, func() error { return rules.Upgrade(ctx, c, name, m, change) })
				})
				if err == nil {
					err = awaitModules(ctx, env.Out, c, name)
				}
				if err == nil && (m != nil || widensReads) {
					noteTreeReads(ctx, env.Out, c, name)
				}
				return err
			})
		}),
	}
	from.addFlags(cmd.Flags(), env.Out)
	addExcludeFlag(cmd.Flags(), &exclude)
	v.addFlag(cmd.Flags())
	impact.addFlags(cmd.Flags())
	cmd.Flags().BoolVar(&strict, "strict", false, "")
	cmd.Flags().Lookup("strict").Hidden = true // see rules.HiddenKeys
	cmd.SetFlagErrorFunc(explainUpgradeFlag)
	return cmd
}

// explainUpgradeFlag extends the error for a flag that only install has with the command that changes that part of a rule.
func explainUpgradeFlag(cmd *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return err
	}
	install, _, findErr := cmd.Parent().Find([]string{"install"})
	switch name := unknown.GetSpecifiedName(); {
	case name == "mode":
		return fmt.Errorf("%w; 'grove validator mode' changes that part of a rule", err)
	case findErr == nil && install.Flags().Lookup(name) != nil:
		return fmt.Errorf("%w; 'grove validator install' changes that part: it replaces the whole rule, so give it the other parts too", err)
	}
	return err
}

func rollbackCommand(env *cli.Env) *cobra.Command {
	var impact impactFlags
	cmd := &cobra.Command{
		Use:   "rollback NAME",
		Short: "Return to the rule as it was before the last install, upgrade or rollback",
		Args:  cli.RangeArgs(1, 1),
		RunE: ruleAction(env, rules.FindToChange, func(ctx context.Context, c *client.Client, name string) error {
			return impact.change(ctx, env, c, changed(ctx, c, name, rules.Rollback), func() error {
				stop := noteSlowWrite(env.Out)
				err := rules.Edit(ctx, c, name, rules.Rollback)
				stop()
				if err != nil {
					return err
				}
				return awaitModules(ctx, env.Out, c, name)
			})
		}),
	}
	impact.addFlags(cmd.Flags())
	return cmd
}

func modeCommand(env *cli.Env) *cobra.Command {
	var impact impactFlags
	cmd := &cobra.Command{
		Use:   "mode NAME enforce|warn|audit|off",
		Short: "Set the mode of a rule: enforce, warn, audit or off",
		Args: func(cmd *cobra.Command, args []string) error {
			if err := cli.RangeArgs(2, 2)(cmd, args); err != nil {
				return err
			}
			_, err := parse.OneOf("enforce", "warn", "audit", "off")(args[1])
			return err
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return ruleAction(env, rules.FindToChange, func(ctx context.Context, c *client.Client, name string) error {
				return impact.change(ctx, env, c, changed(ctx, c, name, rules.ToMode(args[1])), func() error {
					return retry.IfLost(ctx, func() error { return rules.SetMode(ctx, c, name, args[1]) })
				})
			})(cmd, args)
		},
	}
	impact.addFlags(cmd.Flags())
	return cmd
}

func showCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "show NAME",
		Short: "Print a rule, and its state on the server at --admin",
		Args:  cli.RangeArgs(1, 1),
		RunE: ruleAction(env, rules.FindToRead, func(ctx context.Context, c *client.Client, name string) error {
			r, err := rules.Read(ctx, c, name)
			if err != nil {
				return err
			}
			origin := describe(ctx, c, name).Origins[name]
			status, _ := fetchRules(ctx, env, name) // without the admin port, print only the rule
			if env.Out.JSON {
				return env.Out.PrintJSON(ruleDetails{described(r.ForAuthor(), origin), status})
			}
			shown := described(r, origin)
			for i := range status {
				shown.Reads = status[i].Reads // a validator can need more than its rule says
			}
			lines := append(ruleFields(shown.Named), shown.originFields()...)
			for i := range status {
				lines = append(lines, statusFields(&status[i])...)
			}
			return printFields(env.Out, lines)
		}),
	}
}

// ruleDetails holds a rule and, if the admin port answered, its status.
type ruleDetails struct {
	describedRule
	Status []admit.RuleStatus `json:"status,omitempty"`
}

// ruleFields returns the values of a rule for printing, with the server's defaults filled in.
func ruleFields(r rules.Named) []field {
	r = withDefaults(r)
	lines := []field{{"name", r.Name}}
	for _, key := range []field{
		{"module", r.Module}, {"builtin", r.Builtin}, {"schema", string(r.Schema)}, {"format", r.Format},
		{"message type", r.MessageType}, {"descriptors", summarizeDescriptors(r.Descriptors)},
	} {
		if key.value != "" {
			lines = append(lines, key)
		}
	}
	lines = append(lines, checkFields(r)...)
	for _, key := range []field{{"defaults", r.Defaults}, {"ratchet", r.Ratchet}} {
		if key.value == true {
			lines = append(lines, key)
		}
	}
	var before rules.Named
	if r.Previous == "" && json.Unmarshal(r.Before, &before) == nil {
		r.Previous = validatorOf(before)
	}
	return append(lines, []field{
		{"previous", cmp.Or(r.Previous, "none")},
		{"paths", formatPaths(r)}, {"kinds", formatKinds(r.Kinds)}, {"mode", r.Mode},
		{"on error", r.OnError}, {"reads", r.Reads}, {"super", r.Super}, {"order", r.Order},
		{"limits", fmt.Sprintf("fuel %s, memory %s", formatLimit(r.Fuel), formatLimit(r.Memory))}, {"settings", formatSettings(r.Settings)},
	}...)
}

func formatLimit(limit uint64) string {
	if limit == 0 {
		return "default"
	}
	return fmt.Sprint(limit)
}

// formatSettings returns settings that are a string as indented text, and other settings as JSON.
func formatSettings(settings json.RawMessage) string {
	var text string
	switch {
	case len(settings) == 0:
		return "none"
	case json.Unmarshal(settings, &text) != nil:
		return string(settings)
	}
	return strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n"+strings.Repeat(" ", 10))
}

// ruleFinder returns the full name of the rule that a user has named.
type ruleFinder func(ctx context.Context, c *client.Client, name string) (string, error)

// ruleAction returns a RunE function that calls body in a session with the name of a rule. Its errors name the command and
// the rule.
func ruleAction(env *cli.Env, find ruleFinder, body func(ctx context.Context, c *client.Client, name string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		ctx, cancel := timeout.With(cmd.Context(), env.Conn.Timeout)
		defer cancel()
		err := env.WithClient(ctx, func(c *client.Client) error {
			name, err := find(ctx, c, args[0])
			if err != nil {
				return err
			}
			return withoutPath(body(ctx, c, name))
		})
		if err != nil {
			err = fmt.Errorf("validator %s %s: %w", cmd.Name(), args[0], err)
		}
		return cli.Fail(err)
	}
}

// validatorOf describes in a few words what judges the writes.
func validatorOf(r rules.Named) string {
	switch kind := r.Kind(); kind {
	case "module":
		return fmt.Sprintf("%.12s", r.Module)
	case "builtin":
		return kind + " " + r.Builtin
	default:
		return kind
	}
}

// withDefaults returns the rule with the server's defaults for the values that it leaves out.
func withDefaults(r rules.Named) rules.Named {
	r.Mode, r.OnError = cmp.Or(r.Mode, admit.Enforce), cmp.Or(r.OnError, "deny")
	r.Super = cmp.Or(r.Super, admit.SuperJudged)
	if r.Module != "" {
		r.Reads = cmp.Or(r.Reads, "what the module needs")
	}
	r.Reads = cmp.Or(r.Reads, admit.ReadsNone)
	return r
}
