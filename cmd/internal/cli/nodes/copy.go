package nodes

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/cli/profile"
	"github.com/grove-coordination/grove/cmd/internal/data/dirimport"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/server/gcpacer"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

func copyCommand(env *cli.Env) *cobra.Command {
	im := &dirimport.Import{Copy: new(dirimport.Copy)}
	cmd := &cobra.Command{
		Use:   "cp SOURCE DEST",
		Short: "Copy a node or a subtree, in one transaction",
		Long: "Read SOURCE at one instant, and write what differs to DEST, as 'grove import' does with a directory. DEST is the path of\n" +
			"the copy, not its parent. Existing nodes get new data, and keep their ACLs. Ephemeral nodes are left out.\n\n" +
			"A dry run prints the ID of its plan. With --plan ID, the command writes exactly that plan, or nothing.\n\n" +
			"The command refuses if the ACL or the space of DEST gives the data new readers. It warns if other roles apply.",
		Example: "  grove cp -r --delete /shop/staging /shop/prod\n  grove cp -r --from-profile staging /shop/config /shop/config --dry-run",
	}
	addCopyFlags(env, cmd, im)
	hosts, from, flags := addWaitFor(env, cmd), addFromProfile(cmd), cmd.Flags()
	flags.BoolVarP(&im.Copy.Recursive, "recursive", "r", false, "copy the node and all nodes below it")
	flags.BoolVar(&im.Delete, "delete", false, "with --recursive: delete the nodes that SOURCE lacks, except ephemeral nodes and their parents")
	flags.BoolVar(&im.Split, "split", false, "allow several transactions if the change is too large for one")
	flags.BoolVar(&im.NamesOnly, "names-only", false, "a dry run that prints no data and no reasons of rules")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if im.Delete && !im.Copy.Recursive {
			return cli.UsageError(errors.New("cp: --delete needs --recursive"))
		}
		if err := cmp.Or(prepareCopy(cmd, env, im, args), hosts.check(cmd, args[1])); err != nil {
			return err
		}
		return withSource(cmd, env, *from, args, func(source *client.Client) error {
			im.DryRun = im.DryRun || im.NamesOnly
			if source != nil {
				im.Copy.Client = source
			}
			return runImport(cmd, env, hosts, im)
		})
	}
	return cmd
}

func moveCommand(env *cli.Env) *cobra.Command {
	im := &dirimport.Import{Copy: &dirimport.Copy{Move: true, Recursive: true}}
	cmd := &cobra.Command{
		Use:   "mv SOURCE DEST",
		Short: "Move or rename a subtree, in one transaction",
		Long: "Create the nodes of SOURCE at DEST, which must not exist, and delete SOURCE in the same transaction. The nodes keep their\n" +
			"data, ACLs, kinds and counters. The command names the rules, quotas, roles and history policies that stay at the old path.\n" +
			"A node with the open ACL that leaves all spaces gets the ACL of its new parent, because only roles have protected it.\n\n" +
			"It changes nothing if SOURCE has ephemeral nodes, keeps changing, or is too large for one transaction.",
		Example: "  grove mv /shop/prod /shop/live",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := prepareCopy(cmd, env, im, args); err != nil {
				return err
			}
			return runImport(cmd, env, new(hostWait), im)
		},
	}
	addCopyFlags(env, cmd, im)
	return cmd
}

// addCopyFlags adds the arguments and flags that cp and mv share.
func addCopyFlags(env *cli.Env, cmd *cobra.Command, im *dirimport.Import) {
	cmd.Args, cmd.ValidArgsFunction = cli.RangeArgs(2, 2), cli.CompleteEach(env.CompletePath, env.CompletePath)
	cmd.Flags().BoolVar(&im.DryRun, "dry-run", false, "print what would change, let the server validate it, and change nothing")
	cmd.Flags().BoolVarP(&im.Copy.Parents, "parents", "p", false, "create the missing parents of DEST")
	cli.AddPlan(cmd, &im.Reviewed)
	cli.AddAllowNewReaders(cmd, &im.Copy.AllowNewReaders, "")
}

// prepareCopy checks the two paths, and gives them to the import.
func prepareCopy(cmd *cobra.Command, env *cli.Env, im *dirimport.Import, args []string) error {
	gcpacer.FollowData()
	from, to := args[0], args[1]
	im.Copy.From, im.Root, im.Progress = from, to, copyProgress(env.Out)
	if err := cmp.Or(dirimport.CheckRoot(from), dirimport.CheckRoot(to)); err != nil {
		return cli.Fail(fmt.Errorf("%s: %w", cmd.Name(), err))
	}
	return nil
}

func addFromProfile(cmd *cobra.Command) *string {
	return cmd.Flags().String("from-profile", "", "read the first path from the cluster of this profile, a `NAME` or a file")
}

// withSource calls body with a session of the cluster of --from-profile, or with nil if name is "".
func withSource(cmd *cobra.Command, env *cli.Env, name string, paths []string, body func(*client.Client) error) error {
	if name == "" && cmd.Flags().Changed("from-profile") { // as with a variable that is not set
		return cli.UsageError(fmt.Errorf("%s: --from-profile is empty", cmd.Name()))
	} else if name == "" {
		return body(nil)
	}
	p, _ := profile.Choose(name, "") // DialProfile reports the error
	if p.Serves(env.Conn.Servers) && (sdk.Below(paths[0], paths[1]) || sdk.Below(paths[1], paths[0])) {
		return cli.Fail(fmt.Errorf("%s: both paths are in one cluster, at %s, and overlap; --profile chooses the cluster of the second path",
			cmd.Name(), env.Conn.Servers))
	}
	source, err := env.DialProfile(cmd.Context(), name)
	if err != nil { // not wrapped, or it would get advice about the command's own profile
		return cli.Fail(fmt.Errorf("%s: --from-profile %s: %s", cmd.Name(), name, cli.Fail(err).Error()))
	}
	defer func() { _ = source.Close() }()
	return body(source)
}

// copyProgress returns a function that prints a line every few seconds. Quick work prints none.
func copyProgress(out *cli.Output) subtree.Progress {
	var mu sync.Mutex // guards the other variables
	last, count, printed := "", 0, time.Now()
	return func(verb string, nodes int) {
		mu.Lock()
		defer mu.Unlock()
		if verb != last {
			last, count = verb, 0
		}
		count += nodes
		if time.Since(printed) >= walkProgress {
			printed = time.Now()
			out.Notef("nodes %s so far: %d", verb, count)
		}
	}
}
