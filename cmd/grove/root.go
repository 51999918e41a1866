package main

import (
	"github.com/spf13/cobra"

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
	"github.com/grove-coordination/grove/cmd/internal/version"
)

// newRoot returns the command grove with all commands below it.
func newRoot(env *cli.Env) *cobra.Command {
	root := &cobra.Command{
		Use:   "grove",
		Short: "A coordination server that speaks ZooKeeper's protocol, and its command line",
		Long: "Grove is a coordination server that speaks ZooKeeper's protocol.\n\n" +
			"'grove serve' runs a server, and most other commands work with one. 'grove manual' lists the pages of the manual,\n" +
			"and 'grove --version' prints the version.",
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	root.SetIn(env.Stdin)
	root.SetOut(env.Out.Stdout)
	root.SetErr(env.Out.Stderr)
	env.AddFlags(root.PersistentFlags())
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		if cmd.Name() == serveName { // serve has other flags and variables
			return nil
		}
		if cmd.Name() == cobra.ShellCompRequestCmd { // it has not read the flags yet, and --server decides on the profile
			return nil
		}
		env.LoadSettings(cmd.Flags())
		if err := checkSharedFlags(env, cmd); err != nil {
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
	shortenHelp(root)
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
