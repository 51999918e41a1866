package validator

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/rules/modulefile"
	"github.com/grove-coordination/grove/cmd/internal/rules/rehearse"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/wasm"
)

func testCommand(out *cli.Output) *cobra.Command {
	var vet vetting
	cmd := casesCommand(out, &vet, compareCases, &cobra.Command{
		Use:   "test [MODULE] CASES | -f DIR",
		Short: "Test a validator with the writes in a file, or a directory of rules, without a server",
		Long: "Run a validator on the writes in a YAML file like a server, and compare the verdicts with those that the file\n" +
			"expects. The validator is a module in a file, or one of --schema, --cel and --builtin. 'grove manual validators'\n" +
			"has an example of the file, whose keys are:\n\n" +
			"  rule   paths, exclude, kinds, mode, params, reads, fuel, memory, super, space (its path), format, defaults, ratchet and settings\n" +
			"  tree   the data of the nodes that exist before each case, by path\n" +
			"  cases  a list, each with one operation or a list of them in multi, and expect: admit, warn, deny or fail\n\n" +
			"A case can also have a name, as (identities), tree (more nodes) and reason (a part of the reason or the warning).\n" +
			"An operation is create, set, delete or acl with a path. It can also have data, version, ephemeral, sequential,\n" +
			"grant (ACL entries such as \"rw digest:joe:HASH\") and stored (its data after the defaults).\n" +
			"Data and settings that are written as a mapping or a list become JSON.",
	})
	folder := cmd.Flags().StringP("folder", "f", "", "check all rules in `DIR` and run their cases, as apply does")
	cmd.Flags().BoolVar(&vet.AllowWeak, "allow-weak", false, allowWeakUsage)
	args, run := cmd.Args, cmd.RunE
	cmd.Args = func(cmd *cobra.Command, given []string) (err error) {
		if *folder == "" {
			return args(cmd, given)
		}
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if f.Changed && f.Name != "folder" && f.Name != "allow-weak" {
				err = fmt.Errorf("--folder and --%s exclude each other", f.Name)
			}
		})
		return cmp.Or(err, cli.RangeArgs(0, 0)(cmd, given))
	}
	cmd.RunE = func(cmd *cobra.Command, given []string) error {
		if *folder == "" {
			return run(cmd, given)
		}
		return cli.Fail(compareFolder(cmd.Context(), out, *folder, vet.AllowWeak))
	}
	return cmd
}

// compareFolder checks every rule of a folder, and runs all cases.
func compareFolder(ctx context.Context, out *cli.Output, folder string, allowWeak bool) error {
	rules, err := readFolder(ctx, folder, allowWeak)
	if err != nil {
		return err
	}
	if len(rules) == 0 {
		return fmt.Errorf("%s: %w", folder, errNoRules)
	}
	isNew := func(*fileRule) bool { return true }
	cases, err := testFolder(ctx, out, rehearse.Config{}, rules, isNew, allowWeak)
	if err != nil {
		return err
	}
	if !allowWeak {
		warnOfFormats(ctx, out, nil, rules, isNew)
	}
	return out.Print(fmt.Sprintf("%d rules, %d cases as expected", len(rules), cases), map[string]int{"rules": len(rules), "cases": cases})
}

func benchCommand(out *cli.Output) *cobra.Command {
	return casesCommand(out, new(vetting), measureCases, &cobra.Command{
		Use:   "bench [MODULE] CASES",
		Short: "Measure the time and fuel of a validator for the writes in a file, without a server",
	})
}

// casesFunc does the work of a command with a validator and its test cases.
type casesFunc func(context.Context, *cli.Output, *harness, *caseFile) error

// casesCommand completes a command that takes a validator and a file of test cases.
func casesCommand(out *cli.Output, vet *vetting, do casesFunc, cmd *cobra.Command) *cobra.Command {
	var from source
	from.addFlags(cmd.Flags(), out)
	cmd.Args = cobra.MatchAll(cli.RangeArgs(1, 2), func(cmd *cobra.Command, args []string) error {
		if len(args) == 2 {
			if err := cmd.Flags().Set("module", args[0]); err != nil {
				return err
			}
		}
		kind, err := from.kind()
		if kind == "" && err == nil {
			return errNoValidator
		}
		return err
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return cli.Fail(withCases(cmd.Context(), out, vet, &from, args[len(args)-1], do))
	}
	return cmd
}

// withCases loads a validator and a file of test cases, and calls do with them.
func withCases(ctx context.Context, out *cli.Output, vet *vetting, from *source, file string, do casesFunc) error {
	list, err := readCases(file)
	if err != nil {
		return err
	}
	h, err := openHarness(ctx, from, list, vet)
	if err != nil && from.moduleFile != "" && !modulefile.IsAddress(from.moduleFile) {
		err = fmt.Errorf("%s: %w", from.moduleFile, err)
	}
	if err != nil {
		return err
	}
	defer func() { _ = h.close() }() // only frees memory
	vet.WarnOfFormat(ctx, nil)
	vet.warn(out)
	h.rule.warnOfSettings(out, "")
	return do(ctx, out, h, list)
}

// compareCases judges every case, and prints those whose verdict is not the expected one.
func compareCases(ctx context.Context, out *cli.Output, h *harness, list *caseFile) error {
	lines, err := h.compare(ctx, list)
	if err != nil {
		return err
	}
	for _, warning := range h.warnings {
		fmt.Fprintln(out.Stderr, "warning:", warning)
	}
	for _, line := range lines {
		fmt.Fprintln(out.Stdout, line)
	}
	if len(lines) > 0 {
		return fmt.Errorf("%d of %d cases are not as expected", len(lines), len(list.Cases))
	}
	fmt.Fprintf(out.Stdout, "%d cases as expected\n", len(list.Cases))
	return nil
}

// compare judges every case. For each unexpected verdict it returns a line, followed by what the module has printed.
func (h *harness) compare(ctx context.Context, list *caseFile) (lines []string, err error) {
	for i := range list.Cases {
		w := &list.Cases[i]
		h.own = newLayer(w.Tree)
		var printed []string
		got, err := h.mismatch(wasm.KeepPrinted(ctx, &printed), i, w)
		if err != nil {
			return nil, err
		}
		if got != "" {
			lines = append(lines, caseTitle(i, w)+": "+got+indented(strings.Join(printed, "\n"), "    "))
		}
	}
	return lines, nil
}

// caseTitle returns the number and the name of a case.
func caseTitle(i int, w *testCase) string {
	return strings.TrimSpace(fmt.Sprintf("case %d %s", i+1, w.Name))
}

// mismatch judges a case and describes how the verdict differs from the expected one. It returns "" if they agree.
func (h *harness) mismatch(ctx context.Context, index int, w *testCase) (string, error) {
	op, err := w.op()
	if err != nil {
		return "", err
	}
	verdict, fault := h.judge(ctx, w.identities(), op)
	if fuel := h.rule.Fuel(); fault == nil && fuel.Share() > 0.5 {
		h.warnings = append(h.warnings, fmt.Sprintf("%s: needs more than half of its fuel (%d of %d), so a larger write may fail",
			caseTitle(index, w), fuel.Used, fuel.Limit))
	}
	got, reason, trace := "admit", "", ""
	switch {
	case fault != nil:
		got, reason, trace = "fail", fault.Reason, fault.Trace
	case verdict.Refusal != nil:
		got, reason = "deny", verdict.Refusal.Reason
	case len(verdict.Warnings) > 0:
		var reasons []string
		for _, warning := range verdict.Warnings {
			reasons = append(reasons, warning.Reason)
		}
		got, reason = "warn", strings.Join(reasons, "; ")
	}
	if got != w.Expect || !strings.Contains(reason, w.Reason) && !strings.Contains(trace, w.Reason) {
		return "got " + formatVerdict(got, reason) + ", expected " + formatVerdict(w.Expect, w.Reason) + indented(trace, "    "), nil
	}
	stored := cmp.Or(verdict.Filled, op)
	for i, part := range w.parts() {
		data := stored.Data
		if stored.Kind == sdk.OpMulti {
			data = stored.Ops[i].Data
		}
		if part.Stored != nil && !sameData(string(data), string(*part.Stored)) {
			return fmt.Sprintf("stored %#q, expected %#q", data, *part.Stored), nil
		}
	}
	return "", nil
}

func formatVerdict(verdict, reason string) string {
	if reason == "" {
		return verdict
	}
	return fmt.Sprintf("%s %q", verdict, reason)
}

// measureTime sets how long each case is measured.
const measureTime = 300 * time.Millisecond

// measureCases judges every case repeatedly, and prints the average time and fuel.
func measureCases(ctx context.Context, out *cli.Output, h *harness, list *caseFile) error {
	return out.PrintTable("CASE\tCALLS\tTIME\tFUEL", func(row func(...any)) {
		for i := range list.Cases {
			w := &list.Cases[i]
			h.own = newLayer(w.Tree)
			if op, err := w.op(); err == nil { // readCases has already reported errors
				calls, took, fuel := h.measure(ctx, w.identities(), op)
				row(caseTitle(i, w), calls, took, fuel)
			}
		}
	})
}

// measure returns the number of calls and the average time and fuel of one, from the counters that a server would show. It
// stops when the module fails.
func (h *harness) measure(ctx context.Context, who []sdk.Identity, op *sdk.Op) (calls int64, took time.Duration, fuel uint64) {
	before := h.rule.Status()
	for start := time.Now(); time.Since(start) < measureTime && h.rule.Status().Failed == before.Failed; {
		h.judge(ctx, who, op)
	}
	after := h.rule.Status()
	if calls = after.Calls - before.Calls; calls == 0 {
		return 0, 0, 0
	}
	return calls, time.Duration((after.Nanos - before.Nanos) / calls), (after.Fuel - before.Fuel) / uint64(calls)
}
