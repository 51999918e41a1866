package main

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/cli/accounts"
	"github.com/grove-coordination/grove/cmd/internal/cli/cluster"
	"github.com/grove-coordination/grove/cmd/internal/cli/data"
	"github.com/grove-coordination/grove/cmd/internal/cli/etcd"
	"github.com/grove-coordination/grove/cmd/internal/cli/keys"
	"github.com/grove-coordination/grove/cmd/internal/cli/login"
	"github.com/grove-coordination/grove/cmd/internal/cli/nats"
	"github.com/grove-coordination/grove/cmd/internal/cli/nodes"
	"github.com/grove-coordination/grove/cmd/internal/cli/quota"
	"github.com/grove-coordination/grove/cmd/internal/cli/recipes"
	"github.com/grove-coordination/grove/cmd/internal/cli/setup"
	"github.com/grove-coordination/grove/cmd/internal/cli/tools"
	"github.com/grove-coordination/grove/cmd/internal/cli/validator"
	"github.com/grove-coordination/grove/cmd/internal/system/firstheap"
	"github.com/grove-coordination/grove/cmd/internal/version"
)

// newRoot returns the command grove with all commands below it.
func newRoot(env *cli.Env) *cobra.Command {
	root := &cobra.Command{
		Use:   "grove",
		Short: "A coordination server that speaks ZooKeeper's protocol, and its command line",
		Long: "Grove is a coordination server that speaks ZooKeeper's protocol.\n\n" +
			"Start here:\n" +
			"  grove serve              run a server on this machine; then, in another terminal:\n" +
			"  grove put /hello world   write a node\n" +
			"  grove get /hello         read it\n" +
			"  grove manual tutorial    start a secured cluster, and try locks, validators and subscribers\n" +
			"  grove login --help       use a cluster that already runs\n\n" +
			"'grove manual' lists the pages of the manual, and 'grove --version' prints the version.",
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	root.SetIn(env.Stdin)
	root.SetOut(env.Out.Stdout)
	root.SetErr(env.Out.Stderr)
	env.AddFlags(root.PersistentFlags())
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		if cmd.Name() == serveName { // serve has other flags and variables
			firstheap.End()
			return nil
		}
		if cmd.Name() == cobra.ShellCompRequestCmd { // it has not read the flags yet, and --server decides on the profile
			return nil
		}
		env.LoadSettings(cmd.Flags())
		if err := checkSharedFlags(env, cmd); err != nil {
			return err
		}
		if err := attachMessage(cmd); err != nil {
			return err
		}
		return askPasswords(env, cmd)
	}
	addGroup(root, "servers", "Servers and clusters:", append(cluster.Commands(env), serveCommand(env.Out), setup.Command(env.Out), keys.Command(env))...)
	addGroup(root, "nodes", "Nodes and their history:", append(nodes.Commands(env), quota.Command(env))...)
	addGroup(root, "accounts", "Accounts and spaces:", append(login.Commands(env), accounts.Commands(env, setup.RecoverCommand(env))...)...)
	addGroup(root, "recipes", "Locks, elections and service discovery:", recipes.Commands(env)...)
	addGroup(root, "extensions", "Validators and NATS:", append(validator.Commands(env), nats.Commands(env)...)...)
	addGroup(root, "data", "Backups and migration:", append(data.Commands(env, version.Name), etcd.Commands(env)...)...)
	addGroup(root, "tools", "Tools for testing and development:", append(tools.Commands(env), reloadCommand())...)
	addGroup(root, "help", "Help:", flagsTopic(), manualCommand(env.Out), versionCommand(env.Out))
	configGroup, _, _ := root.Find([]string{"config"}) // one of data.Commands
	configGroup.AddCommand(configCheckCommand(env.Out))
	addMessageFlag(root)
	shortenHelp(root)
	acceptBothShorthands(root)
	root.SetHelpCommandGroupID("help")
	root.SetCompletionCommandGroupID("help")
	root.SetFlagErrorFunc(nodes.ExplainFlagError)
	env.CompletePaths(root.Commands()...)
	return root
}

// addGroup adds commands that 'grove --help' lists under one title.
func addGroup(root *cobra.Command, id, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: id, Title: title})
	for _, cmd := range commands {
		cmd.GroupID = id
		root.AddCommand(cmd)
	}
}

// acceptBothShorthands makes both -r and -R mean --recursive, in a command and all commands below it.
func acceptBothShorthands(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		acceptBothShorthands(sub)
	}
	flags := cmd.Flags()
	for _, letter := range []string{"r", "R"} {
		if flags.Lookup("recursive") != nil && flags.ShorthandLookup(letter) == nil {
			flags.BoolFuncP(letter, letter, "", func(value string) error { return flags.Set("recursive", value) })
			flags.Lookup(letter).Hidden = true
		}
	}
}

const flagsTopicName = "flags"

// flagsTopic returns the command behind 'grove help flags'. Only its help lists the global flags.
func flagsTopic() *cobra.Command {
	return &cobra.Command{
		Use:   flagsTopicName,
		Short: "List the global flags, which select the cluster, the login and the output format",
		Long: "Every command except 'grove serve' accepts the global flags. After 'grove login' you seldom need them.\n\n" +
			"Each flag has an environment variable, such as GROVE_TLS_CA for --tls-ca. The flag overrides the variable, and the\n" +
			"variable overrides the profile. See 'grove manual cli'.",
		Args: cli.RangeArgs(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
}

// shortenHelp replaces the global flags in the help of every command with a line that names their help topic.
func shortenHelp(root *cobra.Command) {
	help, global := root.HelpFunc(), root.PersistentFlags()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if cmd.Name() == flagsTopicName {
			fmt.Fprintf(cmd.OutOrStdout(), "%s\n\nGlobal Flags:\n%s", cmd.Long, global.FlagUsages())
			return
		}
		global.VisitAll(func(flag *pflag.Flag) { flag.Hidden = true }) // only here, because completion skips hidden flags
		help(cmd, args)
		if cmd.Name() != serveName {
			fmt.Fprintln(cmd.OutOrStdout(), "\n'grove help flags' lists the global flags, such as --server, --user and --json.")
		}
	})
}
