package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/cli/data"
	"github.com/grove-coordination/grove/cmd/internal/cli/nodes"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	os.Exit(run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// run executes a command line and returns the exit status.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	root := newRoot(cli.NewEnv(stdin, stdout, stderr))
	root.SetArgs(nodes.RewriteZkCliFlags(data.RewriteJavaFlags(root, args)))
	err := root.ExecuteContext(ctx)
	if err != nil {
		fmt.Fprintln(stderr, "grove:", err)
	}
	return cli.ExitStatus(err)
}
