package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/cli/data"
	"github.com/grove-coordination/grove/cmd/internal/cli/nodes"
	"github.com/grove-coordination/grove/cmd/internal/system/spool"
)

func main() {
	hideSecretFlags()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	os.Exit(run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// run executes a command line and returns the exit status.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	env := cli.NewEnv(stdin, stdout, stderr)
	root := newRoot(env)
	args = nodes.RewriteZkCliFlags(data.RewriteJavaFlags(root, rewriteVersionFlag(root, args)))
	root.SetArgs(nodes.RewriteNegativeVersions(root, args))
	help := &checkedWriter{to: stdout}
	root.SetOut(help)
	cmd, err := root.ExecuteContextC(ctx)
	err = env.Conn.MarkUnknownOutcome(err)
	if help.err != nil {
		err = cli.Fail(help.err)
	}
	if err != nil && cmd.Name() == serveName { // a server must exit, to be restarted, even if nobody reads why
		last := spool.New(stderr, nil)
		defer last.Close()
		stderr = last
	}
	if err != nil && !errors.Is(err, cli.ErrPrinted) {
		fmt.Fprintln(stderr, "grove:", cli.Escape(env.Out.Stderr, fmt.Sprint(env.Conn.AdviseLogin(adviseEtcdUser(cmd, err)))))
	}
	return cli.ExitStatus(err)
}

// checkedWriter keeps the first error of a write for its owner. Cobra would exit with status 0 after such an error in help.
type checkedWriter struct {
	to  io.Writer
	err error
}

// Write implements io.Writer.
func (w *checkedWriter) Write(b []byte) (int, error) {
	if w.err == nil {
		_, w.err = w.to.Write(b)
	}
	return len(b), nil
}
