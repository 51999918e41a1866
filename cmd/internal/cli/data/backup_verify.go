package data

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/backup"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
)

func backupVerifyCommand(env *cli.Env) *cobra.Command {
	var keys *keyFlags
	cmd := &cobra.Command{
		Use: "verify FILE|DIR", Short: "Read a whole backup, and print what is in it or where it is damaged", Args: cli.RangeArgs(1, 1),
		Long: "Read a whole backup, a directory of 'grove backup follow' or the data directory of a stopped server, and print what is in it\n" +
			"or where it is damaged.\n\n" + pipeHelp + "\n\n" + bucketHelp + exitStatusHelp,
		RunE: func(cmd *cobra.Command, args []string) error {
			from, err := openSource(cmd.Context(), env, args[0], keys)
			if err != nil {
				return backupError(err, exitFile)
			}
			damage, err := inspect(env.Out, from)
			if err == nil && damage != nil {
				return backupError(damage, exitDamaged)
			}
			return explainDamage(from, err)
		},
	}
	keys = addKeyFlags(cmd).toRead()
	return cmd
}

// inspect reads all of a backup or a folder, and prints what is in it. It returns damage that did not keep it from that
// apart from other errors.
func inspect(out *cli.Output, from offline.Source) (damage, err error) {
	if from.IsSeries() {
		return inspectSeries(out, from)
	}
	report, err := from.Inspect()
	if err != nil && from.IsFolder() {
		if list := listBackups(backup.DatedFolder{Store: from.Store, Dir: from.Name}, from.Keys); list != "" {
			err = fmt.Errorf("%w; %s", err, list)
		}
	}
	switch {
	case err != nil:
		return nil, err
	case out.JSON:
		return report.Whole(), out.PrintJSON(report)
	}
	return report.Whole(), report.Print(out.Stdout)
}

// inspectSeries does the work of inspect for a folder of 'grove backup follow'.
func inspectSeries(out *cli.Output, from offline.Source) (damage, err error) {
	report, err := from.InspectSeries()
	if err != nil {
		return nil, err
	}
	printWarnings(out, report.Warnings)
	if out.JSON {
		return report.Whole(), out.PrintJSON(report)
	}
	return report.Whole(), report.Print(out.Stdout, from.Name)
}
