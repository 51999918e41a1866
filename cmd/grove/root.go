package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// console has the input and output of every command, and the flags that all commands share.
type console struct {
	in        io.Reader
	out, errs io.Writer

	servers string
	admin   string
	timeout time.Duration
	json    bool
	auth    string // user:password or @FILE; "" without a login
	sasl    string // likewise
	tls     tlsFlags

	readOnly bool // a server that only reads is good enough

	profile string // file with more of these; "" for that of the user

	adminGiven bool   // admin is not only the default
	adminFound string // where the server has its admin port; "" for not asked yet. See adminAddress
	unsettled  error  // why the environment or the profile cannot be used
}

func newRoot(c *console) *cobra.Command {
	root := &cobra.Command{
		Use:   "grove",
		Short: "A coordination server that speaks ZooKeeper's protocol, and its command line",
		Long: "Grove is a coordination server that speaks ZooKeeper's protocol.\n\n" +
			"'grove serve' runs a server, and most other commands work with one. 'grove manual' lists the pages of the manual.",
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	root.SetIn(c.in)
	root.SetOut(c.out)
	root.SetErr(c.errs)
	root.PersistentPreRun = func(cmd *cobra.Command, _ []string) {
		if cmd.Name() != "serve" { // which has other flags and variables
			c.unsettled = c.settle(cmd.Flags())
		}
	}
	flags := root.PersistentFlags()
	c.connectionFlags(flags)
	flags.DurationVar(&c.timeout, "timeout", 10*time.Second, "give up after this time, or in a subtree after this time without an answer; the time in which a module is compiled does not count")
	flags.BoolVar(&c.json, "json", false, "print JSON")
	root.AddCommand(
		c.serveCommand(),
		c.createCommand(), c.getCommand(), c.setCommand(), c.deleteCommand(), c.lsCommand(), c.statCommand(), c.getACLCommand(), c.setACLCommand(),
		c.editCommand(), c.exportCommand(), c.importCommand(),
		c.watchCommand(), c.waitCommand(), c.lockCommand(), c.electCommand(), c.registerCommand(), c.membersCommand(),
		c.validatorCommand(), c.natsCommand(), c.configCommand(), c.traceCommand(), c.measureCommand(), c.memberCommand(), c.migrateCommand(), c.soakCommand(),
		c.historyCommand(), c.diffCommand(), c.rollbackNodeCommand(), c.backupCommand(), c.doctorCommand(), c.topCommand(), c.snapshotCommand(), c.logCommand(),
		c.frontendCommand(), c.manualCommand(), c.readyCommand(), c.versionCommand(),
	)
	root.AddCommand(c.deleteAllCommand(), c.syncCommand())
	root.AddCommand(zkCliCommands()...)
	root.SetFlagErrorFunc(explainFlag)
	c.completePaths(root.Commands()...)
	return root
}

// act makes the body of a command from a function that works with a client. Its errors are failures, not wrong use.
func (c *console) act(body func(ctx context.Context, k *client.Client, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		ctx, cancel := newPatience(cmd.Context(), c.timeout)
		defer cancel()
		return fail(c.withClient(ctx, func(k *client.Client) error {
			return c.explain(ctx, k, body(ctx, k, args))
		}))
	}
}

// takes says how many arguments a command has.
func takes(least, most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < least || len(args) > most {
			return fmt.Errorf("usage: %s", cmd.UseLine())
		}
		return nil
	}
}

// checkPath refuses a first argument that is no path. A server answers that such a node does not exist, and a command
// would wait for it or report an empty group.
func checkPath(cmd *cobra.Command, args []string) error {
	if err := sdk.ValidatePath(args[0]); err != nil {
		return fmt.Errorf("%s: %w", cmd.Name(), err)
	}
	return nil
}

// group is a command that only holds others.
func group(cmd *cobra.Command, children ...*cobra.Command) *cobra.Command {
	cmd.Args = cobra.NoArgs // an argument is a command that does not exist
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	cmd.AddCommand(children...)
	return cmd
}

// withClient opens a session and closes it after body. A session that cannot be closed is no error. The error of body gets
// the reason from the server, if the server has one.
func (c *console) withClient(ctx context.Context, body func(*client.Client) error) error {
	return c.reasoned(ctx, c.inSession(ctx, body))
}

func (c *console) inSession(ctx context.Context, body func(*client.Client) error) error {
	config, err := c.connection()
	if err != nil {
		return err
	}
	k, err := client.Dial(ctx, config)
	if err != nil {
		return adviseTLS(err)
	}
	defer func() { _ = k.Close() }()
	return body(k)
}

// fail marks err as a failure of the operation. That time is up is said in the user's words.
func fail(err error) error {
	_, wrong := errors.AsType[*misuse](err)
	switch {
	case err == nil:
		return nil
	case wrong:
		return err
	case errors.Is(err, context.DeadlineExceeded):
		err = errors.New(strings.ReplaceAll(err.Error(), context.DeadlineExceeded.Error(), "no answer in time (--timeout)"))
	}
	if f, ok := errors.AsType[*failed](err); ok {
		return &failed{err: err, status: f.status}
	}
	return &failed{err: err}
}

// printJSON writes one line.
func (c *console) printJSON(v any) error {
	enc := json.NewEncoder(c.out)
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}
