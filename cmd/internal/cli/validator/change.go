package validator

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

func upgradeCommand(env *cli.Env) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "upgrade NAME --module FILE",
		Short: "Replace the module of a rule, and keep the old one for rollback",
		Args:  cli.RangeArgs(1, 1),
		RunE: actOnRule(env, func(ctx context.Context, k *client.Client, name string) error {
			code, err := os.ReadFile(file)
			if err != nil {
				return err
			}
			return cli.Retry(ctx, func() error { return upgrade(ctx, k, name, newModule(code)) })
		}),
	}
	cmd.Flags().StringVar(&file, "module", "", "`FILE` with the module")
	if err := cmd.MarkFlagRequired("module"); err != nil {
		panic(err)
	}
	return cmd
}

// upgrade stages the module and puts it into the rule. The module before it is kept, the one before that is not.
func upgrade(ctx context.Context, k *client.Client, name string, m module) error {
	if err := m.stage(ctx, k); err != nil {
		return err
	}
	before, err := changeRule(ctx, k, name, func(r rule) (edits, error) {
		if r.Module == m.digest {
			return nil, nil
		}
		return edits{"module": m.digest, "previous": r.Module}, nil
	})
	switch {
	case err == nil:
		return unstage(ctx, k, before.Previous)
	case errors.Is(err, sdk.CodeBadArguments):
		_ = unstage(ctx, k, m.digest) // else the leader deletes the module after an hour
		return sdk.CodeBadArguments   // without the path of the rule, which adds nothing
	case errors.Is(err, sdk.CodeNoNode), errors.Is(err, sdk.CodeBadVersion):
		return cmp.Or(unstage(ctx, k, m.digest), err)
	}
	return err
}

func rollbackCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "rollback NAME",
		Short: "Return to the module that a rule had before the last upgrade or rollback",
		Args:  cli.RangeArgs(1, 1),
		RunE: actOnRule(env, func(ctx context.Context, k *client.Client, name string) error {
			_, err := changeRule(ctx, k, name, func(r rule) (edits, error) {
				if r.Previous == "" {
					return nil, errors.New("the rule has no previous module")
				}
				return edits{"module": r.Previous, "previous": r.Module}, nil
			})
			return err
		}),
	}
}

func modeCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "mode NAME enforce|audit|off",
		Short: "Let a rule refuse writes (enforce), only record refusals (audit), or not run (off)",
		Args: func(cmd *cobra.Command, args []string) error {
			if err := cli.RangeArgs(2, 2)(cmd, args); err != nil {
				return err
			}
			_, err := parse.OneOf("enforce", "audit", "off")(args[1])
			return err
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return actOnRule(env, func(ctx context.Context, k *client.Client, name string) error {
				return cli.Retry(ctx, func() error {
					_, err := changeRule(ctx, k, name, func(rule) (edits, error) { return edits{"mode": args[1]}, nil })
					return err
				})
			})(cmd, args)
		},
	}
}

func showCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "show NAME",
		Short: "Print a rule, and its state on the server at --admin",
		Args:  cli.RangeArgs(1, 1),
		RunE: actOnRule(env, func(ctx context.Context, k *client.Client, name string) error {
			r, err := readRule(ctx, k, name)
			if err != nil {
				return err
			}
			status, _ := fetchRules(ctx, env, name) // what cannot be asked is left out
			if env.Out.JSON {
				return env.Out.PrintJSON(shown{r, status})
			}
			lines := r.lines()
			for i := range status {
				lines = append(lines, statusLines(&status[i])...)
			}
			return printLines(env.Out, lines)
		}),
	}
}

// shown is a rule, and its state if the server could be asked.
type shown struct {
	rule
	Status []admit.RuleStatus `json:"status,omitempty"`
}

// lines are the values of a rule, with the server's defaults for those that it leaves out.
func (r rule) lines() []line {
	r = r.known()
	return []line{
		{"name", r.Name}, {"module", r.Module}, {"previous", cmp.Or(r.Previous, "none")},
		{"paths", strings.Join(r.Paths, " ")}, {"kinds", kindsText(r.Kinds)}, {"mode", r.Mode},
		{"on error", r.OnError}, {"reads", r.Reads}, {"super", r.Super}, {"order", r.Order},
		{"limits", fmt.Sprintf("fuel %s, memory %s", orDefault(r.Fuel), orDefault(r.Memory))}, {"settings", settingsText(r.Settings)},
	}
}

func orDefault(limit uint64) string {
	if limit == 0 {
		return "default"
	}
	return fmt.Sprint(limit)
}

// settingsText is text as it is, with its lines below each other, and else JSON.
func settingsText(settings json.RawMessage) string {
	var text string
	switch {
	case len(settings) == 0:
		return "none"
	case json.Unmarshal(settings, &text) != nil:
		return string(settings)
	}
	return strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n"+strings.Repeat(" ", 10))
}

// actOnRule makes a command's body of a function that works with a rule. Errors name the command and the rule.
func actOnRule(env *cli.Env, body func(ctx context.Context, k *client.Client, name string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		ctx, cancel := cli.WithTimeout(cmd.Context(), env.Conn.Timeout)
		defer cancel()
		err := env.WithClient(ctx, func(k *client.Client) error {
			return explainRule(ctx, env.Admin, k, body(ctx, k, args[0]))
		})
		if err != nil {
			err = fmt.Errorf("validator %s %s: %w", cmd.Name(), args[0], err)
		}
		return cli.Fail(err)
	}
}
