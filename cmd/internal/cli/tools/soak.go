package tools

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/cmd/internal/tools/soak"
)

const soakHelp = `Start a cluster of this program on free ports, and clients that read, write, and take locks and leases. Kill, stop and
pause its nodes, one after the other. At the end, print whether an acknowledged write was lost or reordered, whether
two clients held a lock at once, and whether a lease ended early. The exit status is 1 if so, and also if something was
not checked.

--faults chooses other faults: "all" that the number of servers allows, or some of these. Add @leader or @follower to
a name with * to make the fault only there. The run lasts until each fault was made once, also beyond --duration.

  kill *, stop *, pause *      as without --faults
  long-pause *                 pause a node until sessions expire
  slow-log *, hung-log *       delay the disk writes of a node
  slow-term *, hung-term *     delay its writes of the term and the vote, and cause an election
  hung-log-isolated            hang the disk of the leader, and cut it off
  damage-stopped *             kill a node, and change a bit in its data folder (3 nodes or more)
  damage-running *             change the bit while the node runs, and restart it later
  no-send *, no-receive *      hold back what a node sends to the others, or what they send to it
  no-connect *, no-accept *    hold back the connections that a node opens, or those that it accepts
  silent-message *             cut a node off in the middle of a message, until the others write (3 nodes or more)
  silent-snapshot              do that to the leader in the middle of a snapshot (3 nodes or more, not with --whole)
  wrong-address *              lead the address of a node to another member
  wrong-address-split          do that for the leader alone, and cut it off with a minority (5 nodes or more)
  remove-member *, add-member  change the members, and change them back
  kill-in-removal              kill the leader while it removes a member

The faults of disks, links and addresses need Linux. Those of disks and kill-in-removal also need strace, and the
right to attach it to a process. The command fails at the start if the machine cannot make a fault.

--whole runs the cluster on the files of 'grove init', with a data key and a memory limit. Six teams use every protocol
in their spaces, under rules, a history and quotas. The run also fails if a team sees another's value, a watcher falls
silent, members differ, or a server passes the limit. It implies --nats and --faults all, and has these faults too:

  new-password, new-token, new-account, new-space    end one of a team, and make another
  new-certificates, new-member-ca, new-client-ca     replace these files without a reload, and restart the leader
  new-key                                            replace the data key, and restart one node after the other
  delete-prefix, delete-keeper, delete-http          fill a subtree, and delete it with one request
  delete-lease, delete-session                       end a lease or a session that has many nodes
  no-dns, hung-dns                                   let no name resolve, and kill the leader (3 nodes or more)
  clock-ahead *, clock-behind *                      move the clock of a node by 400 days, and back
  cut-off *                                          separate a node from the others for 25 s (3 nodes or more)
  restore-twice                                      restore a backup twice, while one node keeps the first restore

--crowd adds sessions with TLS and passwords to --whole, and --write-rate lets them write. The run then also fails if
kill, stop or new-key ends one of these sessions, or if kill or stop disconnects a client of another server.

--previous names the program of the last release. The cluster then starts with that release. The command upgrades
and downgrades all nodes, one after the other, and prints the longest time without an acknowledged write. After
that, each node that restarts changes to the other release. With --previous-nodes, no node changes its release.`

func soakCommand(out *cli.Output) *cobra.Command {
	config := soak.Config{Out: out.Stderr}
	cmd := &cobra.Command{
		Use:   "soak",
		Short: "Test whether a cluster loses writes or grants a lock twice while its members fail",
		Long:  soakHelp,
		Args:  cli.RangeArgs(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if err := config.Check(); err != nil {
				return err
			}
			if config.Binary, err = os.Executable(); err != nil {
				return cli.Fail(err)
			}
			if config.Dir != "" {
				return cli.Fail(runSoak(out, cmd, config))
			}
			if config.Dir, err = os.MkdirTemp("", "grove-soak-*"); err != nil {
				return cli.Fail(err)
			}
			if err = runSoak(out, cmd, config); err == nil {
				err = os.RemoveAll(config.Dir)
			}
			return cli.Fail(err)
		},
	}
	flags := cmd.Flags()
	flags.DurationVar(&config.Duration, "duration", 10*time.Minute, "time to run")
	flags.DurationVar(&config.Every, "every", 5*time.Second, "time from one fault to the next")
	flags.IntVar(&config.Nodes, "nodes", 3, "servers of the cluster")
	flags.IntVar(&config.Writers, "writers", 4, "clients of each kind")
	flags.Uint64Var(&config.Seed, "seed", 1, "`NUMBER` that selects the order of the faults")
	flags.BoolVar(&config.NATS, "nats", false, "join the embedded NATS servers too, and check that a consumer misses no change")
	flags.BoolVar(&config.Whole, "whole", false, "test a secured cluster with every feature on, and six teams that use every protocol")
	flags.Func("memory-limit", "with --whole, kill a server that takes more than this `SIZE` with its frontends (default 256MiB)", func(text string) (err error) {
		config.MemoryLimit, err = parse.Size(text)
		return err
	})
	flags.IntVar(&config.Crowd, "crowd", 0, "with --whole, further sessions with TLS and passwords, at most 20000")
	flags.IntVar(&config.WriteRate, "write-rate", 0, "writes a second that the sessions of --crowd make together")
	flags.Float64Var(&config.Processors, "processors", 0, "limit each server with its frontends to this `NUMBER` of CPUs, such as 0.5; this needs root, and creates cgroups")
	flags.DurationVar(&config.RoundTrip, "round-trip", 0, "add this `TIME` to each round trip between the servers, at most 50ms")
	flags.IntVar(&config.GoMaxProcs, "gomaxprocs", 0, "GOMAXPROCS of the servers, without their frontends")
	flags.BoolVar(&config.Load, "load", false, "with --nats, write as fast as possible too, and check that consumers which come late get every write")
	flags.BoolVar(&config.Part, "partitions", false, "also cut the network between servers; this needs root, and creates network namespaces")
	flags.StringVar(&config.Previous, "previous", "", "`PROGRAM` of the last release, to test a rolling upgrade too")
	flags.IntVar(&config.PreviousNodes, "previous-nodes", 0, "servers that run the program of --previous all the time, while the others run this one")
	flags.StringSliceVar(&config.Faults, "faults", nil, "`NAMES` of the faults to make, with commas between them, or all")
	flags.StringVar(&config.Dir, "dir", "", "`DIR` for data and logs (default: a temporary one, which is deleted if the test succeeds)")
	flags.StringArrayVar(&config.Mirrors, "mirror", nil, "with --whole, a `PROGRAM` that prints the updates of a mirror")
	flags.StringVar(&config.MirrorFrontend, "mirror-frontend", "", "with --whole, a frontend's `PROGRAM` that does so")
	flags.Lookup("mirror").Hidden, flags.Lookup("mirror-frontend").Hidden = true, true // only for .ci/mirrors.d/soak
	return cmd
}

func runSoak(out *cli.Output, cmd *cobra.Command, config soak.Config) error {
	summary, runErr := soak.Run(cmd.Context(), config)
	var err error
	switch {
	case summary.Took == 0: // the run has not begun
	case out.JSON:
		err = out.PrintJSON(summary)
	default:
		_, err = fmt.Fprint(out.Stdout, summary.String())
	}
	switch violation := summary.Err(); {
	case runErr != nil && violation != nil && !errors.Is(violation, soak.ErrNotChecked):
		return fmt.Errorf("%w, and %w (data and logs: %s)", violation, runErr, config.Dir)
	case runErr != nil:
		return fmt.Errorf("%w (data and logs: %s)", runErr, config.Dir)
	case violation != nil:
		return fmt.Errorf("%w; data and logs are in %s", violation, config.Dir)
	}
	return err
}
