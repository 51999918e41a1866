package nodes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/filesync"
	"github.com/grove-coordination/grove/cmd/internal/data/render"
)

// intoFlags holds the flags with which 'grove watch' writes files.
type intoFlags struct {
	into, template string
	once           bool
	commandTimeout time.Duration
}

// withInto adds --into and its related flags to the watch command, and returns the command.
func withInto(env *cli.Env, cmd *cobra.Command) *cobra.Command {
	var f intoFlags
	flags := cmd.Flags()
	flags.StringVar(&f.into, "into", "", "keep the directory `DIR` equal to the subtree; with --template, the file to write")
	flags.StringVar(&f.template, "template", "", "render the subtree with the Go template in `FILE`")
	flags.BoolVar(&f.once, "once", false, "write the files one time, and exit")
	flags.DurationVar(&f.commandTimeout, "command-timeout", time.Minute, "stop COMMAND after this time, and count the run as failed")
	cmd.Use += " [flags] [-- COMMAND [ARGUMENT...]]"
	cmd.Long += "\n\nWith --into, write the subtree to files instead, and run COMMAND after the files have changed. Each file is replaced\n" +
		"atomically. The last good files stay while the cluster is down. A failed COMMAND runs again until it succeeds."
	cmd.Args = f.check
	printEvents := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if f.into == "" {
			return printEvents(cmd, args)
		}
		s, err := f.newSync(env, args[0], args[1:])
		if err != nil {
			return err
		}
		return cli.Fail(f.run(cmd.Context(), env, s))
	}
	return cmd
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
	case f.commandTimeout <= 0:
		return errors.New("watch: --command-timeout must be positive")
	}
	return nil
}

func (f *intoFlags) newSync(env *cli.Env, root string, command []string) (*filesync.Sync, error) {
	s := &filesync.Sync{Root: root, Into: f.into}
	s.Warn = func(message string) { fmt.Fprintln(env.Out.Stderr, "warning:", message) }
	s.Written = func(r filesync.Report) { // the files matter even if nobody reads the output
		_ = env.Out.Print(fmt.Sprintf("%s: %d written, %d removed", f.into, r.Written, r.Removed), r)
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

func (f *intoFlags) run(ctx context.Context, env *cli.Env, s *filesync.Sync) error {
	if s.Command != nil && !signal.Ignored(syscall.SIGHUP) { // the command must end when the terminal closes
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
	}
	source := &subtreeSource{env: env, root: s.Root, warn: s.Warn}
	if f.once {
		s.Follow = source.once
		return s.Once(ctx)
	}
	s.Follow = source.follow
	if err := s.Run(ctx); ctx.Err() == nil {
		return err
	}
	return nil // an interrupt is the normal end
}
