package nodes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/access/acltext"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// createOptions holds the flags of 'grove create'.
type createOptions struct {
	parents, sequential  bool
	ephemeral, container bool
	ttl                  ttlFlag
	aclText              string
	acl                  []sdk.ACL
}

func createCommand(env *cli.Env) *cobra.Command {
	var opts createOptions
	var data *nodeData
	cmd := &cobra.Command{
		Use:   "create PATH [DATA [ACL]]",
		Short: "Create a node and print its path",
		Long: "Create a node and print its path. Without DATA the node has no data, which differs from empty data ('').\n" +
			dataHelp + "\n\n" +
			"An ephemeral node exists as long as this command runs. The command ends with status 0 when it is interrupted, and with\n" +
			"status 76 when the node was lost.\n\n" + aclHelp,
		Example: "  grove create --ephemeral /workers/$(hostname) &",
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			path, err := opts.create(ctx, env, c, args[0], data.data)
			if err != nil {
				return data.explain(err)
			}
			err = env.Out.Print(path, struct {
				Path string `json:"path"`
			}{path})
			if err != nil || !opts.ephemeral {
				return err
			}
			return holdEphemeral(ctx, c, path)
		}),
	}
	data = fileFlag(env, cmd, false)
	cmd.Args = aclArgument(cmd.Args, &opts.aclText)
	read := cmd.PreRunE
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		if err := opts.check(); err != nil {
			return err
		}
		return read(cmd, args)
	}
	flags := cmd.Flags()
	flags.BoolVarP(&opts.parents, "parents", "p", false, "create missing parents too, with the same ACL and without data, or with {} if a validator asks for data")
	flags.BoolVarP(&opts.sequential, "sequential", "s", false, "append the next sequence number to the name")
	flags.BoolVarP(&opts.ephemeral, "ephemeral", "e", false, "keep the node until this command is interrupted, then delete it")
	flags.BoolVarP(&opts.container, "container", "c", false, "let the server delete the node after its last child")
	flags.VarP(&opts.ttl, "ttl", "t", "let the server delete the node when it has no children and was not written for this `TIME`, such as 30s; a number is in milliseconds")
	flags.StringVar(&opts.aclText, "acl", "", "who may do what with the node; default: the ACL of its parent")
	return cmd
}

// aclArgument accepts the ACL as a third argument, as zkCli.sh does.
func aclArgument(others cobra.PositionalArgs, acl *string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 3 && !cmd.Flags().Changed("acl") && !cmd.Flags().Changed("file") {
			*acl = args[2]
			args = args[:2]
		}
		return others(cmd, args)
	}
}

func (opts *createOptions) check() (err error) {
	if opts.container && (opts.ephemeral || opts.sequential || opts.ttl != 0) {
		return errors.New("create: --container cannot be used with --ephemeral, --sequential or --ttl")
	}
	if opts.aclText != "" {
		opts.acl, err = acltext.ParseNew(opts.aclText)
	}
	return err
}

// create creates the node and, with --parents, its missing parents.
func (opts *createOptions) create(ctx context.Context, env *cli.Env, c *client.Client, path string, data []byte) (string, error) {
	op := opts.op(path, data)
	if !opts.parents {
		result, err := createNode(ctx, c, op)
		if errors.Is(err, sdk.CodeNoNode) {
			err = fmt.Errorf("%w: its parent %s is missing; add -p to create the parents too", err, path[:max(strings.LastIndexByte(path, '/'), 1)])
		}
		return result.Path, err
	}
	working, err := workingACL(ctx, env.Conn, c, opts.acl, sdk.PermCreate)
	if err != nil {
		return "", err
	}
	parents := parentCreator{client: c, acl: working}
	name, err := parents.create(ctx, op)
	if slices.Equal(working, opts.acl) {
		return name, err
	}
	for _, parent := range slices.Backward(parents.created) { // also after an error
		if _, failed := c.SetACL(ctx, parent, opts.acl, sdk.AnyVersion); failed != nil {
			return "", cmp.Or(err, fmt.Errorf("%s is created, but its parents still have an entry for you in their ACL: %w", name, failed))
		}
	}
	return name, err
}

// createNode carries out a create. If the node cannot get its parent's whole ACL, the error suggests an ACL.
func createNode(ctx context.Context, c sdk.Doer, op sdk.Op) (sdk.Result, error) {
	result, err := sdk.DoInheriting(ctx, c, op)
	if hidden, ok := errors.AsType[*sdk.HiddenACLError](err); ok && len(hidden.Usable) > 0 {
		err = fmt.Errorf("%w, such as --acl '%s', which leaves out %s", err, strings.Join(acltext.Format(hidden.Usable), ","), hidden.LeftOut())
	}
	return result, err
}

// op returns the operation that creates the node.
func (opts *createOptions) op(path string, data []byte) sdk.Op {
	op := sdk.Op{Kind: sdk.OpCreate, Path: path, Data: data, ACL: opts.acl, TTL: time.Duration(opts.ttl).Milliseconds()}
	plain, sequential := sdk.ModePersistent, sdk.ModePersistentSequential
	switch {
	case opts.container:
		op.Kind, plain = sdk.OpCreateContainer, sdk.ModeContainer
	case opts.ephemeral && opts.ttl != 0:
		op.Kind, plain, sequential = sdk.OpCreateTTL, sdk.ModeEphemeralTTL, sdk.ModeEphemeralTTLSequential
	case opts.ephemeral:
		plain, sequential = sdk.ModeEphemeral, sdk.ModeEphemeralSequential
	case opts.ttl != 0:
		op.Kind, plain, sequential = sdk.OpCreateTTL, sdk.ModeTTL, sdk.ModeTTLSequential
	}
	if op.Mode = plain; opts.sequential {
		op.Mode = sequential
	}
	return op
}

// ttlFlag holds the value of --ttl.
type ttlFlag time.Duration

func (l *ttlFlag) Type() string { return "duration" }

func (l *ttlFlag) String() string {
	if *l == 0 {
		return ""
	}
	return time.Duration(*l).String()
}

func (l *ttlFlag) Set(typed string) error {
	d, err := time.ParseDuration(typed)
	if millis, parseErr := strconv.ParseInt(typed, 10, 64); parseErr == nil {
		d, err = time.Duration(millis)*time.Millisecond, nil
	}
	if err != nil || d < time.Millisecond {
		return errors.New("write a time such as 30s, or a number of milliseconds")
	}
	*l = ttlFlag(d)
	return nil
}

// holdEphemeral pauses the timeout and waits. It returns nil when the command is interrupted, and an error when the
// ephemeral node is gone.
func holdEphemeral(ctx context.Context, c *client.Client, path string) error {
	defer timeout.Pause(ctx)()
	for {
		_, exists, w, err := c.ExistsW(ctx, path)
		if err == nil && exists {
			if _, err = c.AwaitWatch(ctx, w); err == nil {
				continue
			}
		}
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil:
			err = errors.New("it was deleted, or its time is over")
		}
		return &cli.ExitError{Err: fmt.Errorf("%s is lost: %w", path, err), Status: cli.ExitLost}
	}
}
