package validator

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/cmd/internal/rules/rehearse"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// impactFlags holds the flags with which a command that changes rules reports their impact on the stored nodes.
type impactFlags struct {
	dryRun bool
	limit  time.Duration // 0: the default
}

func (f *impactFlags) addFlags(flags *pflag.FlagSet) {
	flags.BoolVar(&f.dryRun, "dry-run", false, "change nothing: print the difference, and the existing nodes that would be refused")
	flags.Func("scan-timeout", "check the existing nodes for at most this `DURATION` (default 5s, or 1m with --dry-run)", func(text string) (err error) {
		f.limit, err = time.ParseDuration(text)
		if err != nil || f.limit <= 0 {
			return errors.New("it must be a positive duration, such as 30s")
		}
		return nil
	})
}

// timeLimit returns the time for all scans of the command.
func (f *impactFlags) timeLimit() time.Duration {
	if f.dryRun {
		return cmp.Or(f.limit, rehearse.DryRunLimit)
	}
	return cmp.Or(f.limit, rehearse.ChangeLimit)
}

// candidate describes a rule that a command tries against a cluster.
type candidate struct {
	name    string // with its space
	build   rules.Candidate
	module  *rules.Module // nil: the cluster has the module, or the rule has none
	vetting *vetting      // that build uses, or nil
}

// changed returns the candidate for a change of an installed rule.
func changed(ctx context.Context, c *client.Client, name string, change rules.Change) candidate {
	return candidate{name: name, build: rules.Changed(ctx, c, name, change)}
}

// prepare returns the rule with its space, its module and the user's identities.
func (r candidate) prepare(ctx context.Context, c *client.Client) (rehearse.Config, error) {
	space := rules.SpacePrefix(r.name)
	cfg, err := rehearse.Surroundings(ctx, c, space)
	if err != nil {
		return cfg, err
	}
	cfg, err = rehearse.Prepare(ctx, cfg, r.build)
	if err == nil && r.module == nil && cfg.Rule.Module != "" {
		cfg.Code, err = rules.Download(ctx, c, space, cfg.Rule.Module)
	}
	return withRule(cfg, cfg.Rule, r.module), err
}

// impactOf scans the stored nodes with a rule, within a time limit that replaces --timeout.
func impactOf(ctx context.Context, env *cli.Env, c *client.Client, name string, cfg rehearse.Config, limit time.Duration) *rehearse.Impact {
	defer timeout.Pause(ctx)()
	private := &cli.PrivateNodes{Reader: cli.NodeReader{Client: c, Timeout: env.Conn.Timeout}}
	s := rehearse.Survey{Source: private.Reader, Private: private, Limit: limit}
	if cfg.Rule.Module != "" {
		engine, err := newEngine(slog.DiscardHandler)
		if err != nil {
			return rehearse.Unscanned(name, err)
		}
		defer func() { _ = engine.Close() }() // only frees memory
		s.Engine = engine
	}
	impact := s.Run(ctx, name, cfg)
	impact.Fail(private.Err(ctx, "/"))
	return impact
}

// change makes a change of one rule by calling write, and warns of the stored nodes that the rule refuses. A dry run tries
// the candidate instead.
func (f *impactFlags) change(ctx context.Context, env *cli.Env, c *client.Client, r candidate, write func() error) error {
	if f.dryRun {
		return f.preview(ctx, env, c, r)
	}
	if err := write(); err != nil {
		return err
	}
	r.build, r.vetting = rules.Changed(ctx, c, r.name, rules.Keep), nil // the scan uses the rule as it is stored
	cfg, err := r.prepare(ctx, c)
	switch {
	case cfg.Rule.Mode == admit.Off:
	case err != nil:
		warnOfImpact(env.Out, rehearse.Unscanned(r.name, err))
	default:
		warnOfSettings(ctx, env.Out, cfg)
		warnOfImpact(env.Out, impactOf(ctx, env, c, r.name, cfg, f.timeLimit()))
	}
	return nil
}

func warnOfImpact(out *cli.Output, impacts ...*rehearse.Impact) {
	for _, impact := range impacts {
		for _, warning := range impact.Warnings() {
			fmt.Fprintln(out.Stderr, "warning:", warning)
		}
	}
}

// preview prints the dry run of a change of one rule.
func (f *impactFlags) preview(ctx context.Context, env *cli.Env, c *client.Client, r candidate) error {
	before, _, err := c.Get(ctx, rules.Named{Name: r.name}.Path())
	if err != nil && !errors.Is(err, sdk.CodeNoNode) {
		return err
	}
	cfg, err := r.prepare(ctx, c)
	if err != nil {
		return err
	}
	if err := checkModule(ctx, env.Out, cfg); err != nil {
		return err
	}
	after, err := json.Marshal(cfg.Rule)
	if err != nil {
		return err
	}
	if r.vetting != nil {
		r.vetting.conclude(ctx, env.Out, c)
	}
	v := preview{Diff: difference(r.name, "new", before, after), Scans: []*rehearse.Impact{impactOf(ctx, env, c, r.name, cfg, f.timeLimit())}}
	return v.print(env.Out)
}

// checkModule returns the reason for which a server would refuse a rule's module or its settings. It prints the
// warnings of the module.
func checkModule(ctx context.Context, out *cli.Output, cfg rehearse.Config) error {
	if cfg.Rule.Module == "" {
		return nil
	}
	defer timeout.Pause(ctx)()
	rule, err := openLocal(ctx, cfg)
	if err != nil {
		return err
	}
	rule.warnOfSettings(out, "")
	return rule.close()
}
