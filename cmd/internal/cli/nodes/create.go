package nodes

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// creation is what the flags of 'grove create' say.
type creation struct {
	parents, sequential  bool
	ephemeral, container bool
	ttl                  lifetime
	aclText              string
	acl                  []sdk.ACL
}

func createCommand(env *cli.Env) *cobra.Command {
	var n creation
	var data *nodeData
	cmd := &cobra.Command{
		Use:   "create PATH [DATA [ACL]]",
		Short: "Create a node and print its path",
		Long: "Create a node and print its path. Without DATA the node has no data, which differs from empty data ('').\n" +
			dashed + "\n\n" +
			"An ephemeral node exists as long as this command runs. The command ends with status 0 when it is interrupted, and with\n" +
			"status 76 when the node was lost.\n\n" + aclForm,
		Example: "  grove create --ephemeral /workers/$(hostname) &",
		RunE: env.Action(func(ctx context.Context, k *client.Client, args []string) error {
			path, err := n.create(ctx, k, args[0], data.data)
			if err != nil {
				return err
			}
			err = env.Out.Print(path, struct {
				Path string `json:"path"`
			}{path})
			if err != nil || !n.ephemeral {
				return err
			}
			return keepNode(ctx, k, path)
		}),
	}
	data = fileFlag(env, cmd, false)
	cmd.Args = aclArgument(cmd.Args, &n.aclText)
	read := cmd.PreRunE
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		if err := n.check(); err != nil {
			return err
		}
		return read(cmd, args)
	}
	flags := cmd.Flags()
	flags.BoolVarP(&n.parents, "parents", "p", false, "create missing parents too, without data, or with {} if a validator asks for data")
	flags.BoolVarP(&n.sequential, "sequential", "s", false, "append the next sequence number to the name")
	flags.BoolVarP(&n.ephemeral, "ephemeral", "e", false, "keep the node until this command is interrupted, then delete it")
	flags.BoolVarP(&n.container, "container", "c", false, "let the server delete the node after its last child")
	flags.VarP(&n.ttl, "ttl", "t", "let the server delete the node when it has no children and was not written for this `TIME`, such as 30s; a number is in milliseconds")
	flags.StringVar(&n.aclText, "acl", "", "who may do what with the node; default: everybody everything")
	return cmd
}

// aclArgument lets a third argument be the ACL, as with zkCli.sh.
func aclArgument(others cobra.PositionalArgs, acl *string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 3 && !cmd.Flags().Changed("acl") && !cmd.Flags().Changed("file") {
			*acl = args[2]
			args = args[:2]
		}
		return others(cmd, args)
	}
}

func (n *creation) check() (err error) {
	if n.container && (n.ephemeral || n.sequential || n.ttl != 0) {
		return errors.New("create: --container cannot be used with --ephemeral, --sequential or --ttl")
	}
	if n.aclText != "" {
		n.acl, err = parseACL(n.aclText)
	}
	return err
}

// create makes the node, and its parents if the flags say so.
func (n *creation) create(ctx context.Context, k *client.Client, path string, data []byte) (string, error) {
	mode := sdk.ModePersistent
	switch {
	case n.container:
		mode = sdk.ModeContainer
	case n.ephemeral && n.sequential:
		mode = sdk.ModeEphemeralSequential
	case n.ephemeral:
		mode = sdk.ModeEphemeral
	case n.sequential:
		mode = sdk.ModePersistentSequential
	}
	by := mortal{k, path, time.Duration(n.ttl)}
	if n.parents {
		return createParents(ctx, by, path, data, mode, n.acl)
	}
	return by.Create(ctx, path, data, mode, n.acl)
}

// mortal is a creator that gives one node a time to live, and the others none.
type mortal struct {
	*client.Client
	path string
	ttl  time.Duration // 0 for none
}

func (m mortal) Create(ctx context.Context, path string, data []byte, mode sdk.CreateMode, acl []sdk.ACL) (string, error) {
	if m.ttl == 0 || path != m.path {
		return m.Client.Create(ctx, path, data, mode, acl)
	}
	name, _, err := m.CreateTTL(ctx, path, data, mode, m.ttl, acl)
	return name, err
}

// lifetime is the value of --ttl.
type lifetime time.Duration

func (l *lifetime) Type() string { return "duration" }

func (l *lifetime) String() string {
	if *l == 0 {
		return ""
	}
	return time.Duration(*l).String()
}

func (l *lifetime) Set(typed string) error {
	d, err := time.ParseDuration(typed)
	if millis, wrong := strconv.ParseInt(typed, 10, 64); wrong == nil {
		d, err = time.Duration(millis)*time.Millisecond, nil
	}
	if err != nil || d < time.Millisecond {
		return errors.New("write a time such as 30s, or a number of milliseconds")
	}
	*l = lifetime(d)
	return nil
}

// keepNode waits until the command is interrupted, which is no error, or an ephemeral node of its session is gone. The time
// of --timeout does not pass.
func keepNode(ctx context.Context, k *client.Client, path string) error {
	defer cli.PauseTimeout(ctx)()
	for {
		_, there, w, err := k.ExistsW(ctx, path)
		if err == nil && there {
			select {
			case <-ctx.Done():
			case <-w.Event():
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
