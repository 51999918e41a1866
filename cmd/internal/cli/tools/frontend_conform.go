package tools

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/system/shell"
	"github.com/grove-coordination/grove/cmd/internal/tools/conform"
	"github.com/grove-coordination/grove/plugins"
)

func frontendConformCommand(out *cli.Output) *cobra.Command {
	var settings, client string
	var variables, seeds []string
	var entry conform.Entry
	cmd := &cobra.Command{
		Use:   "conform COMMAND [ARGS...]",
		Short: "Check whether a program works as a frontend",
		Long: "Start a program together with a temporary Grove server, and check how it behaves: when clients come and go,\n" +
			"when the server is slow, when the leader changes, when the program is killed, and more.\n\n" +
			"The command prints one line for each check: ok, FAILED or warning with the reason, or - if the check does not\n" +
			"apply. The exit status is 1 if a check has failed, but not for a warning. A panic always fails.\n" +
			"The program must:\n\n" +
			"  by hand               say what it is and fail, when a person starts it\n" +
			"  handshake, ready      start, take its settings, and serve\n" +
			"  life cycle            close the sessions of clients that have gone, or keep them in a pool\n" +
			"  order                 answer correctly when the server is slow (needs --client)\n" +
			"  nodes                 read or write some data for the client, and not only answer 'not found' (needs --client)\n" +
			"  warnings              report no fault to 'grove doctor', such as a failed callback (a warning)\n" +
			"  back-pressure         catch up after a pause, without 256 MiB more memory\n" +
			"  resume, compaction    miss no change after an interruption, also when old changes are gone\n" +
			"  leader change, crash  serve again after its sessions ended, and after a kill\n" +
			"  drain                 close everything and exit in time; answer a request in progress (a warning; needs --client)\n" +
			"  login                 survive a stranger where a login is required; with --client, serve only a user\n" +
			"  open nodes            let a new node inherit its parent's ACL (a warning; needs --client)\n" +
			"  addresses             pass the client's address with each login (a warning; needs --client)\n" +
			"  settings              refuse an unknown setting by name\n\n" +
			"--client names a shell command that plays a client of the program, and fails if an answer is wrong. It finds\n" +
			"the address in GROVE_ADDRESS (host:port) and in GROVE_WHERE (as the program says it). It runs many times, also\n" +
			"several at the same time. It logs in if it finds GROVE_USER and GROVE_PASSWORD.\n\n" +
			"The server starts empty. For a program that only reads, create the client's nodes with --seed.",
		Args: cli.RangeArgs(1, math.MaxInt),
		RunE: func(cmd *cobra.Command, args []string) error {
			env, err := plugins.ParseEnv(variables)
			if err != nil {
				return fmt.Errorf("frontend conform: --env: %w", err)
			}
			subject := conform.Subject{Path: args[0], Args: args[1:], Env: env, Settings: []byte(settings), Client: shellCommand(client)}
			subject.Entry = entry
			for _, text := range seeds {
				seed, err := conform.ParseSeed(text)
				if err != nil {
					return fmt.Errorf("frontend conform: --seed: %w", err)
				}
				subject.Seeds = append(subject.Seeds, seed)
			}
			if settings != "" && !json.Valid(subject.Settings) {
				return errors.New("frontend conform: --settings is not JSON")
			}
			return cli.Fail(runConform(cmd.Context(), out, subject))
		},
	}
	cmd.Flags().SetInterspersed(false) // arguments after COMMAND belong to it
	cmd.Flags().StringVar(&settings, "settings", "", "settings of the program, as a `JSON` object")
	cmd.Flags().StringArrayVar(&variables, "env", nil, "environment variable of the program, as `NAME=VALUE`; may be repeated")
	cmd.Flags().StringVar(&client, "client", "", "shell `COMMAND` that plays a client of the program")
	cmd.Flags().StringArrayVar(&seeds, "seed", nil, "node to create before the program starts, as `PATH=DATA`; may be repeated")
	addEntryFlags(cmd, &entry)
	return cmd
}

func addEntryFlags(cmd *cobra.Command, entry *conform.Entry) {
	cmd.Flags().StringVar(&entry.Name, "name", "conform", "`NAME` of the frontend, as in its entry")
	cmd.Flags().StringArrayVar(&entry.Grant, "grant", nil, "`GRANT` of the frontend, as in its entry; may be repeated (default: all nodes)")
}

// frontendHostCommand is the other end of plugintest. Compiled tests of plugins call it, so its flags stay.
func frontendHostCommand(out *cli.Output) *cobra.Command {
	var logins []string
	var loginRequired bool
	var entry conform.Entry
	cmd := &cobra.Command{
		Use:    "host",
		Short:  "Run a temporary server for the test of a frontend, which talks to it on standard input and output",
		Hidden: true,
		Args:   cli.RangeArgs(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			users := map[string]string{}
			for _, login := range logins {
				user, password, _ := strings.Cut(login, ":")
				users[user] = password
			}
			return cli.Fail(conform.Host(cmd.Context(), cmd.InOrStdin(), out.Stdout, entry, users, loginRequired))
		},
	}
	cmd.Flags().StringArrayVar(&logins, "login", nil, "`USER:PASSWORD` that the server accepts; may be repeated")
	cmd.Flags().BoolVar(&loginRequired, "require-login", false, "refuse clients that have not logged in")
	addEntryFlags(cmd, &entry)
	return cmd
}

// shellCommand returns the arguments that run line in a shell, or nil for an empty line.
func shellCommand(line string) []string {
	if line == "" {
		return nil
	}
	return shell.Command(line)
}

func runConform(ctx context.Context, out *cli.Output, subject conform.Subject) error {
	good, err := conform.Run(ctx, subject, func(r conform.Result) { _ = printResult(out, r) }) // the checks continue if printing fails
	if err == nil && !good {
		err = errors.New("a check has failed")
	}
	if err != nil {
		return fmt.Errorf("frontend conform: %w", err)
	}
	return nil
}

func printResult(out *cli.Output, r conform.Result) error {
	if out.JSON {
		return out.PrintJSON(r)
	}
	line := fmt.Sprintf("%-14s %-7s %6s  %s", r.Check, r.Outcome, r.Took.Round(10*time.Millisecond), r.Reason)
	_, err := fmt.Fprintln(out.Stdout, strings.Join(append([]string{strings.TrimRight(line, " ")}, r.Output...), "\n  | "))
	return err
}
