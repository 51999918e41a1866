package tools

import (
	"debug/elf"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// frontendCopyCommand replaces cp in the init containers of the Helm chart, whose images may have no other program.
func frontendCopyCommand() *cobra.Command {
	return &cobra.Command{
		Use: "copy PROGRAM TARGET", Short: "Copy a static program out of its image; the Helm chart runs this command",
		Args: cli.RangeArgs(2, 2), Hidden: true,
		RunE: func(_ *cobra.Command, args []string) error { return cli.Fail(copyProgram(args[0], args[1])) },
	}
}

// copyProgram replaces an existing target, because Kubernetes can run an init container more than once.
func copyProgram(program, target string) error {
	in, err := os.Open(program)
	if err != nil {
		return err
	}
	defer in.Close()
	if err := checkStatic(in); err != nil {
		return err
	}
	partial := target + ".partial"
	out, err := os.OpenFile(partial, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o755)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	if err := errors.Join(err, out.Close()); err != nil {
		return err
	}
	return os.Rename(partial, target)
}

// checkStatic refuses a program that needs an interpreter or libraries. Starting its copy would fail with "no such file".
func checkStatic(program *os.File) error {
	binary, err := elf.NewFile(program)
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return err
	}
	if err != nil {
		return fmt.Errorf("%s is not a Linux binary: only a static binary can run outside its image", program.Name())
	}
	if slices.ContainsFunc(binary.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP }) {
		return fmt.Errorf("%s needs the shared libraries of its image: link it statically, in Go with CGO_ENABLED=0", program.Name())
	}
	return nil
}
