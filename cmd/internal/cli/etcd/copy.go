// Package etcd has the command that moves the keys of an etcd to Grove.
package etcd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os/exec"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/system/shell"
)

// Commands returns the command etcd with its subcommands.
func Commands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{cli.Parent(&cobra.Command{Use: "etcd", Short: "Move the keys of an etcd to Grove"}, copyCommand(env), keeperCommand())}
}

// copyFlags has the flags and arguments of the command copy.
type copyFlags struct {
	from, to                         endpoint
	once, keysOnly, noHistory, fence bool
	dryRun, foreground               bool
	switchCommand                    string
}

func copyCommand(env *cli.Env) *cobra.Command {
	var f copyFlags
	cmd := &cobra.Command{
		Use:   "copy ETCD GROVE",
		Short: "Copy the keys, history, leases and users of a running etcd, and move its clients",
		Long: "Copy the keys, history and leases of a running etcd to Grove's port for etcd's clients, with their revisions, and\n" +
			"follow etcd until Ctrl-C. The status is 0 only if both had the same keys at the end. Grove must have no keys, or\n" +
			"those of an earlier run, which the command continues. It first names what it will not bring, and what will be more\n" +
			"open or more strict afterwards.\n\n" +
			"With --fence, the clients keep running. As soon as Grove has caught up, the command makes etcd refuse writes of keys, and\n" +
			"you switch the clients' address to Grove; --switch does that without delay. Then stop etcd, which ends the command.\n" +
			"'etcdctl alarm disarm' lifts the fence. ETCD must be the address of a member, and not the one that you switch.\n" +
			"The leases stay alive in etcd until you stop it or lift the fence, so that you can go back. Once all their clients have\n" +
			"moved, the command ends and leaves that to a process in the background.\n\n" +
			"Grove also gets etcd's users and roles in place of its own for the keys, and in the end asks for logins if etcd does.\n" +
			"That needs etcd's role root, and room in TMPDIR for a snapshot of etcd, which has the hashes of the passwords.",
		Example: "  grove etcd copy http://etcd1:2379 http://grove1:2379\n" +
			"  grove etcd copy --from-login @root.txt --switch ./to-grove.sh https://etcd1:2379 https://grove1:2379",
		Args: cli.RangeArgs(2, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			f.from.url, f.to.url = args[0], args[1]
			if cmd.Flags().Changed("switch") && strings.TrimSpace(f.switchCommand) == "" {
				return errors.New("--switch needs a command")
			}
			for _, store := range []*endpoint{&f.from, &f.to} {
				if err := env.AskPassword(cmd.Context(), store.flag+"-login", &store.login); err != nil {
					return err
				}
			}
			return cli.Fail(f.run(cmd.Context(), env, cmd))
		},
	}
	flags := cmd.Flags()
	f.from.addFlags(flags, "from", "etcd")
	f.to.addFlags(flags, "to", "Grove")
	flags.BoolVar(&f.once, "once", false, "end when the copy has caught up")
	flags.BoolVar(&f.keysOnly, "keys-only", false, "copy no users and roles")
	flags.BoolVar(&f.noHistory, "no-history", false, "skip the revisions before the newest; quiet watchers must then load their keys again")
	flags.BoolVar(&f.fence, "fence", false, "when the copy has caught up, make etcd refuse writes of keys")
	flags.StringVar(&f.switchCommand, "switch", "", "as --fence, and then run this shell `COMMAND`, which sends the clients to Grove")
	flags.BoolVar(&f.dryRun, "dry-run", false, "print what the move would not bring or would make more open or strict, and change nothing")
	flags.BoolVar(&f.foreground, "foreground", false, "behind the fence, keep etcd's leases alive in this process, and start no other")
	return cmd
}

// dial connects to both stores.
func (f *copyFlags) dial() (source, target *grpc.ClientConn, err error) {
	source, err = f.from.dial(nil)
	if err != nil {
		return nil, nil, err
	}
	var spare *endpoint // Grove gets the password of that login, and asks for it from some moment on
	if !f.keysOnly {
		spare = &f.from
	}
	target, err = f.to.dial(spare)
	if err != nil {
		_ = source.Close() // it has carried nothing
		return nil, nil, err
	}
	return source, target, nil
}

func (f *copyFlags) run(ctx context.Context, env *cli.Env, cmd *cobra.Command) error {
	source, target, err := f.dial()
	if err != nil {
		return err
	}
	defer source.Close()
	defer target.Close()
	if env.Conn.Retries() || cmd.Flags().Changed("timeout") {
		if err := f.from.await(ctx, env.Conn, source); err != nil {
			return err
		}
		if err := f.to.await(ctx, env.Conn, target); err != nil {
			return err
		}
	}
	options := f.options(cmd)
	if f.dryRun {
		findings, err := etcd.Examine(ctx, source, target, options)
		if err != nil {
			return f.to.advise(f.from.advise(err, "etcd"), "Grove")
		}
		return env.Out.Print(strings.Join(findings, "\n"), map[string][]string{"findings": findings})
	}
	if options.Fence || !f.once { // Ctrl-C only begins the end
		options.Stop, ctx = ctx.Done(), context.WithoutCancel(ctx)
	}
	copied, err := etcd.Copy(ctx, source, target, options)
	err = f.to.advise(f.from.advise(err, "etcd"), "Grove")
	switch {
	case err != nil && copied.Fenced:
		return fmt.Errorf("the copy is complete at revision %d and etcd stays fenced, but %w", copied.Revision, err)
	case err != nil:
		return err
	case !copied.Fenced:
		cmd.PrintErrln("etcd is not fenced, so Grove will lack what clients write there from now on; --fence prevents that")
	}
	return env.Out.Print(describe(copied), copied)
}

func (f *copyFlags) options(cmd *cobra.Command) etcd.CopyOptions {
	options := etcd.CopyOptions{
		Users: !f.keysOnly, NoHistory: f.noHistory, Fence: f.fence || f.switchCommand != "", Answers: answers,
		Report: func(step string) { cmd.PrintErrln(step) }, KeepLeases: true, Page: f.from.page, Ports: f.ports,
	}
	if !f.foreground {
		options.Detach = f.startKeeper
	}
	if f.switchCommand != "" {
		options.Switch = func(ctx context.Context) error { return runShell(ctx, f.switchCommand, cmd.ErrOrStderr()) }
	}
	return options
}

// answers reports whether the port of a URL accepts a connection.
func answers(ctx context.Context, address string) bool {
	parsed, err := url.Parse(address)
	if err != nil {
		return false
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", parsed.Host)
	if err == nil {
		_ = conn.Close() // it has carried nothing
	}
	return err == nil
}

// runShell runs a command line. It does not wait for a program that the line leaves running.
func runShell(ctx context.Context, line string, output io.Writer) error {
	args := shell.Command(line)
	process := exec.CommandContext(ctx, args[0], args[1:]...)
	process.Stdout, process.Stderr, process.WaitDelay = output, output, time.Second
	if err := process.Run(); !errors.Is(err, exec.ErrWaitDelay) {
		return err
	}
	return nil
}

func describe(copied etcd.Copied) string {
	text := fmt.Sprintf("etcd and Grove have the same %d keys and %d leases at revision %d", copied.Keys, copied.Leases, copied.Revision)
	if copied.Users+copied.Roles > 0 {
		text += fmt.Sprintf(", and the same %d users and %d roles", copied.Users, copied.Roles)
	}
	if copied.Logins {
		text += "; clients must log in"
	}
	return text
}
