package validator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/cmd/internal/rules/modulefile"
	"github.com/grove-coordination/grove/cmd/internal/rules/rehearse"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// dryRun holds a rule that scan and replay run locally: one that the flags describe, or an installed one.
type dryRun struct {
	rules.Named
	source  source
	vetting vetting
	cmd     *cobra.Command
	writer  writerFlag // of a scan; nil for the user
}

// addFlags defines the flags that describe a rule that is not installed.
func (tr *dryRun) addFlags(cmd *cobra.Command, out *cli.Output) {
	tr.cmd = cmd
	flags := cmd.Flags()
	tr.source.addFlags(flags, out)
	flags.StringArrayVar(&tr.Paths, "path", nil, "check writes to paths that match `GLOB`; can be repeated (default /**)")
	addExcludeFlag(flags, &tr.Exclude)
	flags.StringSliceVar(&tr.Kinds, "kind", nil, "check these kinds of writes: create, set, delete, acl"+kindsDefault)
	flags.StringVar((*string)(&tr.Reads), "reads", "", "what the module sees besides the write: none, old or tree"+readsDefault)
	flags.Uint64Var(&tr.Fuel, "fuel", 0, "limit of the work for one write; 0: the default")
	flags.Uint64Var(&tr.Memory, "memory", 0, "bytes of memory for the module; 0: the default")
	tr.vetting.addFlag(flags)
}

// split returns the argument that names a module or a rule, and the other arguments. There is no such argument if a flag
// selects the validator.
func (tr *dryRun) split(args []string, others int) (fileOrRule string, rest []string, err error) {
	kind, err := tr.source.kind()
	switch {
	case err != nil:
		return "", nil, err
	case kind == "" && len(args) == 0:
		return "", nil, fmt.Errorf("%w, or give the name of an installed rule", errNoValidator)
	case kind == "":
		return args[0], args[1:], nil
	case len(args) > others:
		return "", nil, fmt.Errorf("--%s and the argument %s exclude each other", kind, args[0])
	}
	return "", args, nil
}

// args returns the check of the arguments for a command that takes so many besides the validator.
func (tr *dryRun) args(others int) cobra.PositionalArgs {
	return cobra.MatchAll(cli.RangeArgs(0, others+1), func(_ *cobra.Command, args []string) error {
		_, _, err := tr.split(args, others)
		return err
	})
}

// run loads a validator and calls body with it. It uses the file with this name if there is one, otherwise the installed
// rule, and otherwise the script engine. The time that the module takes does not count towards --timeout.
func (tr *dryRun) run(ctx context.Context, out *cli.Output, c *client.Client, fileOrRule string, body func(*rehearse.Rehearsal) error) error {
	cfg, err := tr.load(ctx, c, fileOrRule)
	if err != nil {
		return err
	}
	if tr.writer != nil {
		if cfg.Rule.Module == "" {
			return errors.New("--as is only for a module: other validators need no writer")
		}
		cfg.Writer = tr.writer
	}
	tr.vetting.WarnOfFormat(ctx, c)
	defer timeout.Pause(ctx)()
	rule, err := openLocal(ctx, cfg)
	if err != nil {
		return err
	}
	tr.vetting.warn(out)
	return errors.Join(body(rule.Rehearsal), rule.close())
}

func (tr *dryRun) load(ctx context.Context, c *client.Client, fileOrRule string) (cfg rehearse.Config, err error) {
	if fileOrRule != "" {
		isEngine := modulefile.IsEngine(".", fileOrRule)
		info, err := os.Stat(fileOrRule)
		isNoFile := errors.Is(err, os.ErrNotExist) || err == nil && info.IsDir() // a rule's source often has a directory with its name
		if isEngine || isNoFile && !modulefile.IsAddress(fileOrRule) {
			installed, err := loadInstalled(ctx, c, fileOrRule)
			if err == nil {
				err = refuseRuleFlags(tr.cmd.LocalFlags())
			}
			installed.Rule.Exclude = append(installed.Rule.Exclude, tr.Exclude...)
			installed.Rule.Edition = cmp.Or(tr.source.edition, installed.Rule.Edition)
			if !isEngine || !errors.Is(err, errNoSuchRule) {
				return installed, err
			}
		}
		if err := tr.source.flags.Set("module", fileOrRule); err != nil {
			return cfg, err
		}
	}
	prefix, err := rules.FullName(ctx, c, "", tr.Paths...) // of the space into which install would put the rule
	if err != nil {
		return cfg, err
	}
	if len(tr.Paths) == 0 {
		tr.Paths = []string{"/**"}
	}
	tr.vetting.SampleFrom(ctx, c)
	r, err := tr.source.candidate(ctx, tr.Rule, &tr.vetting)
	if err != nil {
		return cfg, err
	}
	cfg, err = rehearse.Surroundings(ctx, c, prefix)
	if err != nil {
		return cfg, err
	}
	return rehearse.Prepare(ctx, rehearse.Anywhere(withRule(cfg, tr.Rule, r.module)), r.build)
}

// refuseRuleFlags refuses the flags that describe a new rule, for a command that runs an installed rule.
func refuseRuleFlags(flags *pflag.FlagSet) (err error) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Changed && !slices.Contains([]string{"edition", "exclude", "as", "from", "allow-weak"}, f.Name) {
			err = fmt.Errorf("--%s does not apply to an installed rule: to try a change, give --dry-run to 'grove validator upgrade' or 'install'", f.Name)
		}
	})
	return err
}

var errNoSuchRule = errors.New("there is neither a file nor a rule with this name")

func loadInstalled(ctx context.Context, c *client.Client, name string) (cfg rehearse.Config, err error) {
	name, err = rules.FindToRead(ctx, c, name)
	if err != nil {
		return cfg, err
	}
	cfg, err = changed(ctx, c, name, rules.Keep).prepare(ctx, c)
	if errors.Is(err, sdk.CodeNoNode) && cfg.Rule.Module == "" {
		return cfg, errNoSuchRule
	}
	return cfg, err
}

func scanCommand(env *cli.Env) *cobra.Command {
	var tr dryRun
	cmd := &cobra.Command{
		Use:   "scan [MODULE|RULE] [PATH]",
		Short: "Print the existing nodes that a validator would refuse",
		Long: "Check every node from PATH down (default /) as if it were created now, and print those that the validator would\n" +
			"refuse. The validator is a module in a file, an installed rule, or one of --schema, --cel and --builtin.\n" +
			"The command changes nothing. The exit status is 1 if a node would be refused, or if you may not read one.\n" +
			"Below such a node, the scan goes on to the subtrees that your roles name.\n\n" +
			"A scan knows neither a node's writer nor its earlier data. If a refusal depends on them, the node is counted as undecided.\n" +
			"So it is if the refusal depends on nodes that were created after the node's last write.",
		Args: tr.args(1),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			name, rest, _ := tr.split(args, 1) // Args has checked them
			root := append(rest, "/")[0]
			var count rehearse.Count
			err := tr.run(ctx, env.Out, c, name, func(r *rehearse.Rehearsal) (err error) {
				private := &cli.PrivateNodes{Reader: cli.NodeReader{Client: c, Timeout: env.Conn.Timeout}}
				count, err = r.ScanPast(ctx, private.Reader, private, root, findingPrinter(env.Out))
				if err == nil && r.HasModule() && count.Refused+count.Warned+count.Undecided > 0 {
					fmt.Fprintln(env.Out.Stderr, writerNote(r.Writer()))
				}
				return cmp.Or(err, private.Err(ctx, root))
			})
			if err != nil {
				return fmt.Errorf("%s: %w", strings.TrimSpace("validator scan "+name), err)
			}
			return printSummary(env.Out, "nodes", count)
		}),
	}
	tr.addFlags(cmd, env.Out)
	cmd.Flags().Var(&tr.writer, "as", "try a module with a writer that has this `IDENTITY`, such as sasl:ann; can be repeated (default yours)")
	return cmd
}

func replayCommand(env *cli.Env) *cobra.Command {
	var tr dryRun
	from := int64(-1)
	cmd := &cobra.Command{
		Use:   "replay [MODULE|RULE]",
		Short: "Print the recent writes that a validator would have refused",
		Long: "Check the recent writes in the change log of the server at --admin, and print those that the validator would have refused.\n" +
			"The validator is a module in a file, an installed rule, or one of --schema, --cel and --builtin.\n" +
			"The command changes nothing. The exit status is 1 if a write would have been refused.\n" +
			"It needs a superuser. The owner of a space, or a user with the right rules, replays the writes that it may read.\n\n" +
			"The change log does not have the identity of the client, nor the data of a node before its first change in the log.\n" +
			"If the module asks for such data, the write is counted as undecided.",
		Args: tr.args(0),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			name, _, _ := tr.split(args, 0) // Args has checked them
			var count rehearse.Count
			log, err := fetchChangeLog(ctx, env, from)
			if err == nil {
				err = tr.run(ctx, env.Out, c, name, func(r *rehearse.Rehearsal) (err error) {
					count, err = r.Replay(ctx, cli.NodeReader{Client: c, Timeout: env.Conn.Timeout}, log, findingPrinter(env.Out))
					return err
				})
			}
			if err != nil {
				return fmt.Errorf("%s: %w", strings.TrimSpace("validator replay "+name), err)
			}
			return printSummary(env.Out, "writes", count)
		}),
	}
	tr.addFlags(cmd, env.Out)
	cmd.Flags().Int64Var(&from, "from", -1, "check the writes after this `ZXID`; -1: those that the server has in memory")
	return cmd
}

// findingPrinter returns a function that prints a finding on one line.
func findingPrinter(out *cli.Output) func(rehearse.Finding) error {
	return func(f rehearse.Finding) error {
		if out.JSON {
			return out.PrintJSON(f)
		}
		words := []string{f.Op, f.Path, oneLine(f.Reason)}
		if f.Warning {
			words[2] = "warning: " + words[2]
		}
		if f.Zxid != 0 {
			words = append([]string{fmt.Sprintf("%#x", f.Zxid)}, words...)
		}
		return out.Printf("%s\n", strings.Join(words, " "))
	}
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// printSummary prints how many nodes or writes were judged. It returns an error if the validator would refuse some.
func printSummary(out *cli.Output, fileOrRule string, count rehearse.Count) (err error) {
	switch {
	case out.JSON:
		err = out.PrintJSON(count)
	case count.Undecided > 0:
		_, err = fmt.Fprintf(out.Stdout, "%d %s judged, %d of them undecided\n", count.Judged, fileOrRule, count.Undecided)
	default:
		_, err = fmt.Fprintf(out.Stdout, "%d %s judged\n", count.Judged, fileOrRule)
	}
	if err == nil && count.Refused > 0 {
		err = fmt.Errorf("%d of %d %s would be refused", count.Refused, count.Judged, fileOrRule)
	}
	return err
}
