package nodes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/filesync"
	"github.com/grove-coordination/grove/cmd/internal/data/render"
	"github.com/grove-coordination/grove/cmd/internal/system/shell"
)

// defaultCommandPause allows four runs in 10 s. By default, systemd refuses to start a service more than five times in 10 s.
const defaultCommandPause = 3 * time.Second

// intoFlags holds the flags with which 'grove watch' writes files.
type intoFlags struct {
	into, template string
	checkLine      string
	modes          []string
	commandPause   time.Duration
	once           bool
	incomplete     bool
	commandTimeout time.Duration
	report         reportFlags
}

// withInto adds --into and its related flags to the watch command, and returns the command.
func withInto(env *cli.Env, cmd *cobra.Command) *cobra.Command {
	var f intoFlags
	flags := cmd.Flags()
	flags.StringVar(&f.into, "into", "", "keep the directory `DIR` equal to the subtree; with --template, the file to write, or - to print")
	flags.StringVar(&f.template, "template", "", "render the subtree with the Go template in `FILE`")
	flags.BoolVar(&f.once, "once", false, "write the files one time, and exit")
	flags.BoolVar(&f.incomplete, "allow-incomplete", false, "leave out nodes that the login may not read, and data that no file can hold")
	flags.DurationVar(&f.commandTimeout, "command-timeout", time.Minute, "stop COMMAND or the check after this time, and count the run as failed")
	flags.DurationVar(&f.commandPause, "command-pause", defaultCommandPause, "after each run of COMMAND, gather changes for this time")
	flags.StringVar(&f.checkLine, "check", "", "run the shell command `LINE` on the new files, and put the last good files back if it fails")
	flags.StringArrayVar(&f.modes, "mode", nil, "give the files this `[PATTERN=]MODE`, as in 0640 or '*.sh=0755'; can be repeated")
	f.report.add(cmd)
	cmd.Use += " [flags] [-- COMMAND [ARGUMENT...]]"
	cmd.Long += "\n\nWith --into, write the subtree to files instead, and run COMMAND after the files have changed. Each file is replaced\n" +
		"atomically. The last good files stay while the cluster is down. A failed COMMAND runs again until it succeeds."
	cmd.Args = f.check
	printEvents := cmd.RunE
	cmd.RunE = endAtHangup(func(cmd *cobra.Command, args []string) error {
		if f.into == "" {
			return printEvents(cmd, args)
		}
		s, err := f.newSync(env, args[0], args[1:])
		if err != nil {
			return err
		}
		return cli.Fail(f.run(cmd.Context(), env, s))
	})
	return cmd
}

// endAtHangup makes SIGHUP stop a watcher and its COMMAND, as when the terminal closes, and makes that a failure.
func endAtHangup(run func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if signal.Ignored(syscall.SIGHUP) {
			return run(cmd, args)
		}
		outer := cmd.Context()
		ctx, stop := signal.NotifyContext(outer, syscall.SIGHUP)
		defer stop()
		cmd.SetContext(ctx)
		if err := run(cmd, args); ctx.Err() == nil || outer.Err() != nil {
			return err
		}
		return cli.Fail(errors.New("watch: SIGHUP has ended the watcher; start it again, with nohup if it must outlive its terminal"))
	}
}

func (f *intoFlags) check(cmd *cobra.Command, args []string) error {
	given := cmd.Flags().Changed
	switch {
	case len(args) == 0 || len(args) > 1 && cmd.ArgsLenAtDash() != 1:
		return cli.RangeArgs(1, 1)(cmd, args)
	case given("into") && f.into == "", given("template") && f.template == "":
		return errors.New("watch: --into and --template cannot be empty")
	case f.into == "" && (len(args) > 1 || f.once || given("template") || given("command-timeout")):
		return errors.New("watch: --once, --template and a command need --into")
	case f.into == "" && (given("check") || given("mode") || given("command-pause") || f.incomplete):
		return errors.New("watch: --allow-incomplete, --check, --mode and --command-pause need --into")
	case f.into == "-" && f.template == "":
		return errors.New("watch: --into - prints a rendering, so it needs --template; for a directory of that name, write ./-")
	case f.into == "-" && (len(args) > 1 || given("check") || given("mode") || given("report")):
		return errors.New("watch: --check, --mode, --report and a command need a file, but --into - only prints")
	case given("check") && strings.TrimSpace(f.checkLine) == "":
		return errors.New("watch: --check cannot be empty")
	case f.commandPause < 0:
		return errors.New("watch: --command-pause cannot be negative")
	case f.commandTimeout <= 0:
		return errors.New("watch: --command-timeout must be positive")
	}
	return nil
}

func (f *intoFlags) newSync(env *cli.Env, root string, command []string) (*filesync.Sync, error) {
	s := &filesync.Sync{Root: root, Into: f.into, Pause: f.commandPause, AllowIncomplete: f.incomplete}
	s.Warn = func(message string) { fmt.Fprintln(env.Out.Stderr, "warning:", message) }
	// This comes first, because an unchecked change may have broken the command or the template.
	if f.into != "-" {
		if err := filesync.Recover(f.into, f.template != "", s.Warn); err != nil {
			return nil, cli.Fail(err)
		}
	}
	if err := f.addModes(&s.Modes); err != nil {
		return nil, err
	}
	s.Written = func(r filesync.Report) { // the files matter even if nobody reads the output
		_ = env.Out.Print(fmt.Sprintf("%s: %d written, %d removed", f.into, r.Written, r.Removed), r)
	}
	if f.checkLine != "" {
		s.Check = filesync.Command{
			Args: shell.Command(f.checkLine), Name: "the check failed", Timeout: f.commandTimeout, Stdout: env.Out.Stderr, Stderr: env.Out.Stderr,
		}.Run
	}
	if len(command) > 0 {
		s.Command = filesync.Command{Args: command, Timeout: f.commandTimeout, Stdout: env.Out.Stdout, Stderr: env.Out.Stderr}.Run
		if _, err := exec.LookPath(command[0]); err != nil {
			return nil, err
		}
	}
	if f.template == "" {
		return s, nil
	}
	text, err := os.ReadFile(f.template)
	if err != nil {
		return nil, fmt.Errorf("--template: %w", err)
	}
	in, _ := os.Stat(f.template) // SameFile is false for nil
	if out, _ := os.Stat(f.into); os.SameFile(in, out) {
		return nil, errors.New("watch: --into would overwrite the template")
	}
	s.Template, err = render.Parse(f.template, string(text))
	return s, err
}

// addModes refuses a pattern that begins with the directory. It would match nothing, and leave a private file readable.
func (f *intoFlags) addModes(modes *filesync.Modes) error {
	dir := filepath.Clean(f.into)
	if f.template != "" {
		dir = filepath.Dir(dir)
	}
	for _, rule := range f.modes {
		if rest, ok := strings.CutPrefix(rule, dir+"/"); ok && dir != "." {
			return fmt.Errorf("watch: --mode %q: a pattern is relative to %s, so write %q", rule, dir, "/"+rest)
		}
		if err := modes.Add(rule); err != nil {
			return fmt.Errorf("watch: --mode %q: %w", rule, err)
		}
	}
	return nil
}

func (f *intoFlags) run(ctx context.Context, env *cli.Env, s *filesync.Sync) error {
	source := &subtreeSource{env: env, root: s.Root, warn: s.Warn, allowIncomplete: f.incomplete, listAlways: f.into == "-"}
	f.report.connect(source, s)
	run := s.Run
	s.Follow = source.follow
	if f.once {
		run, s.Follow = s.Once, source.once
	}
	if f.into == "-" {
		run = func(ctx context.Context) error { return s.Print(ctx, env.Out.Stdout, f.once) }
	}
	if err := run(ctx); f.once || ctx.Err() == nil {
		return err
	}
	return nil // an interrupt is the normal end
}
