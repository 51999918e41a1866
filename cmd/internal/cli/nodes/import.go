package nodes

import (
	"errors"
	"fmt"
	"io"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/access/acltext"
	"github.com/grove-coordination/grove/cmd/internal/access/identity"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/dirimport"
	"github.com/grove-coordination/grove/cmd/internal/data/protection"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/server/gcpacer"
	"github.com/grove-coordination/grove/sdk"
)

// maxImportFile limits the size of an import file, because the command checks all of it in memory before it writes.
const maxImportFile = 1 << 30

func importCommand(env *cli.Env) *cobra.Command {
	var overwrite, dryRun, prune, split, skipRefused, namesOnly, allowNewReaders bool
	var exclude, hostModes []string
	var aclText, reviewed string
	var hosts *hostWait
	var acl []sdk.ACL
	cmd := &cobra.Command{
		Use:   "import {DIR PATH | FILE}",
		Short: "Copy a directory to a subtree, or create the nodes of an export",
		Long: importDirHelp + "\n\n" +
			"With FILE, create the nodes that 'grove export' has printed as YAML or JSON. FILE - is standard input. Missing parents are\n" +
			"created too, with the ACL of the first node below them that is not open. Other new nodes without an ACL get that of their\n" +
			"parent, or that of --acl.\n\n" +
			"If one of the nodes exists, nothing is written, unless --overwrite is given. It replaces the data of the nodes that exist, and\n" +
			"their ACLs and kinds if the file has them. --delete also deletes the nodes below those of the file that the file lacks.\n" +
			"The command refuses if data would get readers outside its space, or if the file's ACL would show existing data to new readers.\n\n" +
			"The nodes are written in one transaction, and ACLs before and after it. With --split, a large file takes several\n" +
			"transactions, in an order that the rules accept. An error says how many changes are made, and --overwrite makes the rest.\n" +
			"A file has at most 1 GiB.",
		Example: "  grove import config/ /shop/config --delete --dry-run\n  grove import config/ /shop/config --delete\n" +
			"  grove export /config >config.yaml\n  grove --server 10.0.0.2:2181 import config.yaml",
		Args: cobra.MatchAll(cli.RangeArgs(1, 2), checkImportForm),
		PreRunE: func(*cobra.Command, []string) (err error) {
			if aclText != "" {
				acl, err = acltext.ParseNew(aclText)
			}
			return err
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			gcpacer.FollowData()
			im := &dirimport.Import{
				Delete: prune, Split: split, SkipRefused: skipRefused, DryRun: dryRun || namesOnly, NamesOnly: namesOnly, Reviewed: reviewed,
				Overwrite: overwrite,
			}
			if len(args) == 2 {
				im.Root = args[1]
				return importDir(cmd, env, hosts, args[0], exclude, hostModes, im)
			}
			im.OnlyNew = !overwrite
			im.Restore = &dirimport.Restore{ACL: acl, AllowNewReaders: allowNewReaders}
			return importFile(cmd, env, hosts, args[0], im)
		},
	}
	cmd.Flags().BoolVar(&overwrite, "overwrite", false, "undo changes made by hand; for FILE, replace the data of all nodes that exist")
	cmd.Flags().StringVar(&aclText, "acl", "", "for FILE: give this `ACL` to new nodes that have none in the file; default: that of their parent")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "print what would change, let the server validate it, and change nothing")
	cmd.Flags().BoolVar(&namesOnly, "names-only", false, "a dry run that prints no content and no reasons of rules")
	cmd.Flags().StringArrayVar(&exclude, "exclude", nil,
		"for DIR: skip the files that match `PATTERN`, as in .gitignore, and leave their nodes alone; repeatable")
	cmd.Flags().BoolVar(&prune, "delete", false, "delete the nodes that the source lacks, except ephemeral and excluded nodes and their parents")
	cmd.Flags().BoolVar(&split, "split", false, "allow several transactions if the change is too large for one")
	cmd.Flags().BoolVar(&skipRefused, "skip-refused", false, "write the nodes that the rules accept, in several transactions, and list the others")
	cli.AddAllowNewReaders(cmd, &allowNewReaders, "for FILE: ")
	cmd.Flags().StringArrayVar(&hostModes, "host-mode", nil,
		"for DIR: confirm the `[PATTERN=]MODE` that the hosts give private files, as with --mode of 'grove watch'; repeatable")
	hosts = addWaitFor(env, cmd)
	cli.AddPlan(cmd, &reviewed)
	return cmd
}

// importFile runs 'grove import FILE'. It reads the file before it connects.
func importFile(cmd *cobra.Command, env *cli.Env, hosts *hostWait, name string, im *dirimport.Import) error {
	file, err := parseInput(cmd.Context(), env, name, maxImportFile, "the file is longer than 1 GiB; export and import its subtrees one by one",
		func(from io.Reader) (subtree.File, error) { return subtree.ParseFile(name, from, 0) })
	if errors.Is(err, syscall.EISDIR) {
		err = fmt.Errorf("%w; 'grove import DIR PATH' imports a directory", err)
	}
	if err != nil {
		return cli.Fail(fmt.Errorf("import: %w", err))
	}
	warnOfUselessEntries(env.Out.Stderr, file.Nodes)
	im.Restore.Copy = subtree.Copy{Nodes: file.Nodes, Skip: []string{sdk.GroveRoot, sdk.ZooKeeperRoot}}
	im.Restore.Guards = protection.OfFile(file)
	if err := hosts.check(cmd, im.Restore.Top()); err != nil {
		return err
	}
	write := cli.SubtreeWriter{Import: im, Quiet: true, PrintsID: true, Before: hosts.begin, After: hosts.finish}
	err = write.Run(cmd.Context(), env)
	if _, exists := errors.AsType[subtree.ExistsError](err); exists {
		err = fmt.Errorf("%w, so nothing is written; --overwrite replaces the data of existing nodes", err)
	}
	if err != nil {
		return cli.Fail(fmt.Errorf("import: %w", err))
	}
	return nil
}

// warnOfUselessEntries prints one warning for each identity in the ACLs that no client can have. The import accepts them,
// because an export of existing nodes can have them.
func warnOfUselessEntries(to io.Writer, nodes []subtree.Node) {
	checked := make(map[sdk.Identity]bool)
	for i := range nodes {
		for _, entry := range nodes[i].ACL {
			if nodes[i].Above || checked[entry.Identity] { // a missing parent has the ACL of a node in the file
				continue
			}
			checked[entry.Identity] = true
			if err := identity.Check(entry.Identity); err != nil {
				fmt.Fprintf(to, "warning: %s: %v\n", nodes[i].Path, err)
			}
		}
	}
}
