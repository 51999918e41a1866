package validator

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
)

func testCommand(out *cli.Output) *cobra.Command {
	return casesCommand(out, compareCases, &cobra.Command{
		Use:   "test [MODULE] CASES",
		Short: "Test a validator with the writes in a file, without a server",
		Long: "Let a validator judge the writes in a YAML file like a server, and compare the verdicts with those that the file\n" +
			"expects. The validator is a module in a file, or one of --schema, --cel and --builtin. 'grove manual validators'\n" +
			"explains the file.",
	})
}

func benchCommand(out *cli.Output) *cobra.Command {
	return casesCommand(out, measureCases, &cobra.Command{
		Use:   "bench [MODULE] CASES",
		Short: "Measure the time and fuel of a validator for the writes in a file, without a server",
	})
}

// casesFunc does the work of a command with a validator and its test cases.
type casesFunc func(context.Context, *cli.Output, *harness, *caseFile) error

// casesCommand completes a command that takes a validator and a file of test cases.
func casesCommand(out *cli.Output, do casesFunc, cmd *cobra.Command) *cobra.Command {
	var from source
	from.addFlags(cmd.Flags())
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
		return cli.Fail(withCases(cmd.Context(), out, &from, args[len(args)-1], do))
	}
	return cmd
}

// withCases loads a validator and a file of test cases, and calls do with them.
func withCases(ctx context.Context, out *cli.Output, from *source, file string, do casesFunc) error {
	list, err := readCases(file)
	if err != nil {
		return err
	}
	h, err := openHarness(ctx, from, list)
	if err != nil && from.moduleFile != "" {
		err = fmt.Errorf("%s: %w", from.moduleFile, err)
	}
	if err != nil {
		return err
	}
	defer func() { _ = h.close() }() // only frees memory
	return do(ctx, out, h, list)
}

// compareCases judges every case, and prints those whose verdict is not the expected one.
func compareCases(ctx context.Context, out *cli.Output, h *harness, list *caseFile) error {
	mismatches := 0
	for i := range list.Cases {
		w := &list.Cases[i]
		h.own = newLayer(w.Tree)
		got, err := h.mismatch(ctx, w)
		switch {
		case err != nil:
			return err
		case got != "":
			mismatches++
			fmt.Fprintf(out.Stdout, "%s: %s\n", caseTitle(i, w), got)
		}
	}
	if mismatches > 0 {
		return fmt.Errorf("%d of %d cases are not as expected", mismatches, len(list.Cases))
	}
	fmt.Fprintf(out.Stdout, "%d cases as expected\n", len(list.Cases))
	return nil
}

// caseTitle returns the number and the name of a case.
func caseTitle(i int, w *testCase) string {
	return strings.TrimSpace(fmt.Sprintf("case %d %s", i+1, w.Name))
}

// mismatch judges a case and describes how the verdict differs from the expected one. It returns "" if they agree.
func (h *harness) mismatch(ctx context.Context, w *testCase) (string, error) {
	op, err := w.op()
	if err != nil {
		return "", err
	}
	refusal, fault := h.judge(ctx, w.identities(), op)
	got, reason := "admit", ""
	switch {
	case fault != nil:
		got, reason = "fail", fault.Error()
	case refusal != nil:
		got, reason = "deny", refusal.Reason
	}
	if got == w.Expect && strings.Contains(reason, w.Reason) {
		return "", nil
	}
	return "got " + formatVerdict(got, reason) + ", expected " + formatVerdict(w.Expect, w.Reason), nil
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
	before := h.admission.Rules()[0]
	for start := time.Now(); time.Since(start) < measureTime && h.admission.Rules()[0].Failed == before.Failed; {
		h.admission.Judge(ctx, 1, who, op)
	}
	after := h.admission.Rules()[0]
	if calls = after.Calls - before.Calls; calls == 0 {
		return 0, 0, 0
	}
	return calls, time.Duration((after.Nanos - before.Nanos) / calls), (after.Fuel - before.Fuel) / uint64(calls)
}
