package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// serverless lists the commands that open no connection, with all commands below them.
var serverless = []string{
	"backup rescue", "backup verify",
	"completion", "config", "flags", "frontend conform", "frontend copy", "frontend etcd", "frontend host", "frontend nats",
	"frontend new", "frontend proto", "frontend soak", "help", "init", "key", "log", "manual", "nats asyncapi", "profile", "reload",
	"snapshot", "soak", "user recover", "validator bench", "validator inspect", "validator new", "validator test", "version",
	"etcd keep-leases", // only 'etcd copy' starts it, and has waited for both stores
}

// whyServerless returns why a command has no server to wait for, or "" if it has one.
func whyServerless(cmd *cobra.Command, name string) string {
	given := cmd.Flags().Changed
	switch {
	case name == "backup restore" && !given("path"):
		return "without --path it connects to no server"
	case name == "backup save" && given("data"), name == "doctor" && (given("data") || given("config")):
		return "with these flags it reads files, and connects to no server"
	case slices.ContainsFunc(serverless, func(top string) bool { return strings.HasPrefix(name+" ", top+" ") }):
		return "it connects to no server"
	}
	return ""
}

// ignoredFlags lists the shared flags that a user may expect to change what a command does, although they do not.
var ignoredFlags = []struct {
	commands, flags []string
	unless          string // a flag of the command that shows that the user knows
	advice          string
	refuse          bool // the command would read the wrong data, or connect without the TLS or login that the user wants
}{
	{[]string{"config import"}, []string{"json"}, "", "it prints only text", false},
	{[]string{"validator test", "validator bench"}, []string{"json"}, "folder", "it prints only text", false},
	{
		[]string{"validator test", "validator bench", "validator inspect", "validator new"},
		[]string{"server", "admin", "user", "token", "auth", "sasl", "tls", "tls-ca", "tls-cert", "tls-key", "tls-name", "timeout"}, "",
		"it connects to no server", false,
	},
	{[]string{"bench"}, []string{"sasl"}, "", "log in with --user, --token or --auth", false},
	{[]string{"trace"}, []string{"user", "token", "auth", "sasl"}, "", "each client logs in by itself", false},
	{[]string{"log dump"}, []string{"server"}, "data", "it reads a data directory, which --data names", true},
	{
		[]string{"etcd copy"}, []string{"user", "token", "auth", "sasl", "tls", "tls-ca", "tls-cert", "tls-key", "tls-name"}, "",
		"use https:// and the flags that begin with --from and --to", true,
	},
}

// checkSharedFlags refuses a flag that a command cannot obey, or warns if it is harmless to ignore the flag. It looks only
// at the command line: the environment and the profile are meant for all commands.
func checkSharedFlags(env *cli.Env, cmd *cobra.Command) error {
	name := strings.TrimPrefix(cmd.CommandPath(), "grove ")
	typed := func(flag string) bool { return cmd.Flags().Changed(flag) && !env.Conn.Inherited(flag) }
	switch why := whyServerless(cmd, name); {
	case !typed("retry") || !env.Conn.Retries():
	case name == "trace":
		return errors.New("trace does not take --retry: it connects to the server only when a client does")
	case why != "": // a script may give the flag to all its commands
		fmt.Fprintf(env.Out.Stderr, "warning: %s needs no --retry: %s\n", name, why)
	}
	for _, ignored := range ignoredFlags {
		i := slices.IndexFunc(ignored.flags, typed)
		if i >= 0 && slices.Contains(ignored.commands, name) && !cmd.Flags().Changed(ignored.unless) {
			if ignored.refuse {
				return fmt.Errorf("%s does not take --%s: %s", name, ignored.flags[i], ignored.advice)
			}
			fmt.Fprintf(env.Out.Stderr, "warning: %s ignores --%s: %s\n", name, ignored.flags[i], ignored.advice)
		}
	}
	return nil
}

// askPasswords asks for the missing passwords of the logins that a command uses.
func askPasswords(env *cli.Env, cmd *cobra.Command) error {
	name := strings.TrimPrefix(cmd.CommandPath(), "grove ")
	printsHelp := cmd.HasSubCommands() && cmd.Flags().NArg() == 0
	if whyServerless(cmd, name) != "" && !cmd.Flags().Changed("keeper") || printsHelp || cmd.DisableFlagParsing {
		return nil
	}
	if login := cmd.Flags().Lookup("login"); login != nil && login.Changed && strings.HasPrefix(name, "nats ") {
		value := login.Value.String()
		if err := env.AskPassword(cmd.Context(), "--login", &value); err != nil {
			return err
		}
		if err := login.Value.Set(value); err != nil {
			return err
		}
	}
	return env.AskPasswords(cmd.Context(), unusedLogins(env, cmd, name))
}

// unusedLogins returns the names of the shared flags whose logins a command does not use.
func unusedLogins(env *cli.Env, cmd *cobra.Command, name string) []string {
	all, given, nats := []string{"user", "sasl"}, cmd.Flags().Changed, strings.HasPrefix(name, "nats ")
	switch {
	case name == "ready", name == "member list", name == "logout", given("keeper"), nats && given("login"):
		return all
	case nats && given("url"): // that server gets only a login from the command line
		return slices.DeleteFunc(all, func(flag string) bool { return !env.Conn.Inherited(flag) })
	}
	var unused []string
	for _, ignored := range ignoredFlags {
		if slices.Contains(ignored.commands, name) {
			unused = append(unused, ignored.flags...)
		}
	}
	return unused
}
