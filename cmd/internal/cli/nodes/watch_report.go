package nodes

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/data/filesync"
	"github.com/grove-coordination/grove/cmd/internal/data/hostreport"
)

// reportFlags holds the flags with which 'grove watch --into' says what it has applied.
type reportFlags struct{ group, name string }

func (f *reportFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.group, "report", "", "register below `PATH`, with the applied version or the failure, for 'grove import --wait-for'")
	cmd.Flags().StringVar(&f.name, "report-name", "", "report under this `NAME`; default: the host's name")
	cmd.PreRunE = f.check
}

func (f *reportFlags) check(cmd *cobra.Command, args []string) (err error) {
	given := cmd.Flags().Changed
	once, _ := cmd.Flags().GetBool("once")
	switch {
	case !given("report") && given("report-name"):
		return errors.New("watch: --report-name needs --report")
	case !given("report"):
		return nil
	case !given("into"):
		return errors.New("watch: --report needs --into")
	case once:
		return errors.New("watch: --report does not work with --once, because the report ends with the watcher")
	}
	if err := hostreport.CheckGroup(f.group, args[0]); err != nil {
		return fmt.Errorf("watch: --report: %w", err)
	}
	if !given("report-name") {
		if f.name, err = os.Hostname(); err != nil {
			return fmt.Errorf("watch: %w; give the host a name with --report-name", err)
		}
	}
	if err := hostreport.CheckName(f.name); err != nil {
		return fmt.Errorf("watch: --report-name: %w", err)
	}
	return nil
}

// connect makes the source report the results of s, if --report is given.
func (f *reportFlags) connect(source *subtreeSource, s *filesync.Sync) {
	if f.group == "" {
		return
	}
	into, err := filepath.Abs(s.Into)
	if err != nil {
		into = s.Into
	}
	source.sessions.Versions, source.listAlways = true, true
	source.reporter = hostreport.NewReporter(f.group, f.name, s.Root, into, s.Warn)
	s.Result = func(r filesync.Result) { source.reporter.Finished(r.Version, r.Err, r.Output) }
}
