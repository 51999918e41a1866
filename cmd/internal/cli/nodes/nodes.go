package nodes

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// dataHelp explains how to pass data that looks like a flag or a file.
const dataHelp = "If DATA begins with - or @, write -- before it. --file FILE takes the data from a file, --file - from standard input."

func getCommand(env *cli.Env) *cobra.Command {
	var raw, withStat bool
	var version int32
	var number int
	cmd := &cobra.Command{
		Use:   "get PATH",
		Short: "Print the data of a node",
		Long: "Print the data of a node, followed by a newline.\n\n" +
			"--version prints an earlier version. Grove keeps the versions of a subtree only after you run 'grove history on PATH'.",
		Example: "  grove get /shop/price\n  grove get /shop/price --version 2\n  grove get /shop/config --raw >config.json",
		Args:    cli.RangeArgs(1, 1),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			if version != sdk.AnyVersion || number != -1 {
				return printOldVersion(ctx, env.Out, c, args[0], version, number, raw)
			}
			data, stat, err := c.Get(ctx, args[0])
			if err != nil {
				return err
			}
			if err := printData(env.Out, nodeJSON{Path: args[0], Data: data, Stat: stat}, raw); err != nil || !withStat || env.Out.JSON {
				return err
			}
			return printStat(env.Out.Stdout, stat)
		}),
	}
	statFlag(cmd, &withStat)
	cmd.Flags().BoolVar(&raw, "raw", false, "print no newline after the data")
	cmd.Flags().Int32Var(&version, "version", sdk.AnyVersion, "print the data of this version; -1: the current one")
	cmd.Flags().IntVar(&number, "number", -1, "print the data of the row with this `NUMBER` in the node's history")
	return cmd
}

// printData prints the data of a node, with a newline after it unless raw is set.
func printData(out *cli.Output, n nodeJSON, raw bool) error {
	if out.JSON {
		return out.PrintJSON(n)
	}
	if !raw {
		n.Data = append(n.Data[:len(n.Data):len(n.Data)], '\n')
	}
	_, err := out.Stdout.Write(n.Data)
	return err
}

func setCommand(env *cli.Env) *cobra.Command {
	var withStat bool
	var version int32
	var data *nodeData
	cmd := &cobra.Command{
		Use:   "set PATH DATA",
		Short: "Replace the data of a node",
		Long:  "Replace the data of a node.\n" + dataHelp,
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			stat, err := c.Set(ctx, args[0], data.data, version)
			if err != nil {
				return adviseCreate(data.explain(err))
			}
			return printChanged(env.Out, args[0], stat, withStat)
		}),
	}
	data = fileFlag(env, cmd, true)
	statFlag(cmd, &withStat)
	versionFlag(cmd, &version)
	return cmd
}

func deleteCommand(env *cli.Env) *cobra.Command {
	var version int32
	var recursive, split bool
	cmd := &cobra.Command{
		Use:   "delete PATH",
		Short: "Delete a node",
		Args:  cli.RangeArgs(1, 1),
		PreRunE: func(_ *cobra.Command, args []string) error {
			if recursive && args[0] == "/" {
				return errors.New("delete: the root / cannot be deleted; name the nodes below it")
			}
			if split && !recursive {
				return errors.New("delete: --split needs --recursive")
			}
			if recursive && version != sdk.AnyVersion {
				return errors.New("delete: --recursive and --version cannot be used together")
			}
			return nil
		},
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			if recursive {
				return deleteTree(ctx, env.Out, c, args[0], split)
			}
			err := c.Delete(ctx, args[0], version)
			if errors.Is(err, sdk.CodeNotEmpty) {
				err = fmt.Errorf("%w; --recursive deletes them too", err)
			}
			return err
		}),
	}
	versionFlag(cmd, &version)
	cmd.Flags().BoolVarP(&recursive, "recursive", "r", false, "delete everything below the node too, in one transaction if it fits one")
	cmd.Flags().BoolVar(&split, "split", false, "for --recursive: delete the nodes one by one, children first")
	return cmd
}

// statFlag defines the flag -s, as zkCli.sh has it.
func statFlag(cmd *cobra.Command, withStat *bool) {
	cmd.Flags().BoolVarP(withStat, "stat", "s", false, "also print the node's metadata, as 'grove stat' does")
}

// printChanged prints the Stat of a node that a command has changed. It prints nothing without --stat or --json.
func printChanged(out *cli.Output, path string, stat sdk.Stat, withStat bool) error {
	switch {
	case out.JSON:
		return out.PrintJSON(pathStat{path, statJSON(stat)})
	case withStat:
		return printStat(out.Stdout, stat)
	}
	return nil
}

func versionFlag(cmd *cobra.Command, version *int32) {
	cmd.Flags().Int32VarP(version, "version", "v", sdk.AnyVersion, "do it only if the data of the node has this version; -1: any version")
}

func statCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "stat PATH",
		Short: "Print the versions, times, size and number of children of a node",
		Args:  cli.RangeArgs(1, 1),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			stat, ok, err := c.Exists(ctx, args[0])
			switch {
			case err != nil:
				return err
			case !ok:
				return fmt.Errorf("stat %s: %w", args[0], sdk.CodeNoNode)
			case env.Out.JSON:
				return env.Out.PrintJSON(pathStat{args[0], statJSON(stat)})
			}
			return printStat(env.Out.Stdout, stat)
		}),
	}
}
