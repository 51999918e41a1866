package recipes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/render"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/recipes"
)

// registration holds the flags and arguments of 'grove register'.
type registration struct {
	registry recipes.Registry // each session gets a copy with its client
	instance recipes.Instance
	check    healthCheck
	runner
	anyHost bool
}

func registerCommand(env *cli.Env) *cobra.Command {
	r := &registration{runner: runner{env: env}}
	cmd := &cobra.Command{
		Use:   "register PATH HOST:PORT [flags] [-- COMMAND [ARGUMENT...]]",
		Short: "Register a service instance, while a command runs or until interrupted",
		Long: "Show others that an instance of a service is at HOST:PORT. The last part of PATH is the name of the service. 'grove members PATH'\n" +
			"prints the instances, and Curator's service discovery finds them.\n\n" +
			"With a command, run it, and show the instance until the command ends. Without one, show it until interrupted. When no server\n" +
			"answers for a while, the command runs on, and the instance is shown again as soon as possible.\n\n" +
			"When the command exits, or this program is interrupted or killed, all processes of the command get SIGTERM, and SIGKILL after\n" +
			"--grace. Those of a check get SIGKILL when it exits, or after a third of --ttl.\n\n" +
			"The exit status is that of the command, or 75 if no server has answered at the start, 127 if the command cannot be started, or\n" +
			"128 and the number of the signal that has ended the command.",
		Example: "  grove register /services/web 10.0.0.1:8080 --check 'curl -fs localhost:8080/health' -- web-server",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) < 2 || len(args) > 2 && cmd.ArgsLenAtDash() != 2 {
				return fmt.Errorf("usage: %s", cmd.UseLine())
			}
			return r.parseArgs(args[0], args[1])
		},
		RunE: func(cmd *cobra.Command, args []string) error { return register(cmd.Context(), env, r, args[2:]) },
	}
	flags := cmd.Flags()
	flags.StringVar(&r.instance.ID, "id", "", "unique name of the instance; default: HOST:PORT")
	flags.StringToStringVar(&r.instance.Metadata, "meta", nil, "tell others `KEY=VALUE` too")
	flags.StringVar(&r.check.command, "check", "", "show the instance only while this `COMMAND` of the shell succeeds; it runs three times in each --ttl")
	flags.DurationVar(&r.registry.TTL, "ttl", 30*time.Second, "hide the instance when --check has not succeeded for this time")
	flags.BoolVar(&r.anyHost, "any-host", false, "accept a HOST that is neither an IP address nor a host name; templates leave it out")
	r.addFlags(cmd)
	return cmd
}

func (r *registration) parseArgs(path, address string) error {
	if err := sdk.ValidatePath(path); err != nil {
		return fmt.Errorf("register: %w", err)
	}
	r.registry.Path, r.instance.Service = sdk.SplitPath(path)
	if r.instance.Service == "" {
		return errors.New("register: PATH needs the name of a service, as in /services/web")
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return fmt.Errorf("register: %w", err)
	}
	if r.instance.Port, err = strconv.Atoi(port); err != nil || host == "" || r.instance.Port < 1 || r.instance.Port > 65535 {
		return fmt.Errorf("register: %q is not HOST:PORT, such as 10.0.0.1:8080", address)
	}
	if !r.anyHost && !render.IsHost(host) {
		return fmt.Errorf("register: %q is neither an IP address nor a host name, so templates would leave it out; --any-host accepts that", host)
	}
	r.instance.Address = host
	if r.instance.ID == "" {
		r.instance.ID = address
	}
	if id := r.instance.ID; strings.Contains(id, "/") || sdk.ValidatePath("/"+id) != nil {
		return fmt.Errorf("register: %q cannot be the name of a node; choose another --id, such as web-1", id)
	}
	if r.check.command != "" {
		r.registry.Check = r.check.run
	}
	return nil
}

// register keeps the instance registered until ctx ends, or until the command exits if there is one.
func register(ctx context.Context, env *cli.Env, r *registration, command []string) error {
	ctx, restore := withStopSignals(ctx)
	defer restore()
	defer r.check.wait()
	registered, unregister := context.WithCancel(ctx)
	defer unregister()
	var ended chan error // receives the result of the command; nil until it has started
	err := runSessions(registered, cli.Sessions{Env: env, AwaitLogin: true}, func(ctx context.Context, c *client.Client) error {
		if ended == nil && len(command) > 0 {
			ended = make(chan error, 1)
			go func() {
				_, err := r.run(registered, r.job(command))
				ended <- err
				unregister()
			}()
		}
		registry := r.registry
		registry.Client = c
		return registry.Announce(ctx, r.instance)
	})
	if registered.Err() != nil {
		err = nil // an interrupt or the exit of the command is the normal end
	}
	if ended == nil {
		return err
	}
	if err != nil {
		fmt.Fprintln(env.Out.Stderr, "grove: the command runs on, but others do not see the instance:", err)
	}
	return <-ended
}
