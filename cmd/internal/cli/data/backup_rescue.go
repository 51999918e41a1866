package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/setup/kubernetes"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

// rescueOptions holds the flags that relax the checks of a rescue.
type rescueOptions struct {
	force, salvage, retired bool
	stopped                 []string
}

func backupRescueCommand(env *cli.Env) *cobra.Command {
	var file string
	var options rescueOptions
	settings := config.Flags()
	cmd := &cobra.Command{
		Use: "rescue", Short: "Make a surviving member a new cluster, and retire the old cluster", Args: cli.RangeArgs(0, 0),
		Long: "After a permanent loss of quorum, make a stopped member the only member of a new cluster. Writes that only the other\n" +
			"members had are lost. The command reads the same file, variables and flags as 'grove serve', such as --data.dir.\n" +
			"It keeps the old data in a subdirectory of the data directory, and prints the time of the member's last write. If it\n" +
			"is interrupted, run it again.\n\n" +
			"First check with 'grove status', from where the clients are, that no member serves. 'grove manual rescue' has the steps.\n" +
			"Rescue exactly one member: two rescued members are two clusters, and both serve clients.\n\n" +
			"The old members stop serving permanently when they reach the rescued member at its old peer address. You must fence\n" +
			"members that cannot reach it. To rehearse, use 'grove backup restore' instead.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("config") && file == "" { // a variable of a script is not set
				return cli.UsageError(errors.New("--config is empty"))
			}
			from := config.Sources{File: cmp.Or(file, config.DefaultFile()), Environ: os.Environ(), Flags: settings}
			return rescue(cmd.Context(), env, from, options)
		},
	}
	cmd.Flags().StringVar(&file, "config", "", "read the settings of the member from this `FILE`; default: ./koanf.yaml, if it exists")
	cmd.Flags().BoolVar(&options.force, "force", false, "do not check that the other members have stopped")
	cmd.Flags().StringSliceVar(&options.stopped, "stopped", nil, "`MEMBER`s that cannot be reached, and whose machines you know to be off or fenced")
	cmd.Flags().BoolVar(&options.salvage, "salvage", false, "if the log is damaged, keep what lies before the damage, and drop the later writes")
	cmd.Flags().BoolVar(&options.retired, "retired", false, "accept a member of a retired cluster, to undo a mistaken rescue")
	settings.VisitAll(func(f *pflag.Flag) { f.Hidden = true })
	cmd.Flags().AddFlagSet(settings)
	return cmd
}

// peerDialTimeout is how long a rescue waits for the peer ports of the other members.
const peerDialTimeout = 5 * time.Second

var errMemberRuns = errors.New("another member is running")
var errMemberMayRun = errors.New("may be running behind a network partition")

// requireStopped returns an error unless each member refuses connections, or is out of reach and in confirmed. A member that
// runs may have a quorum and newer writes, or may have been rescued already.
func requireStopped(ctx context.Context, members []cluster.Member, confirmed []string) error {
	deadline := time.Now().Add(peerDialTimeout)
	dialing, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	running, silent := make([]error, len(members)), make([]error, len(members))
	var dials sync.WaitGroup
	for i, m := range members {
		dials.Go(func() {
			conn, err := network.Dial(dialing, m.Addr, nil)
			if err != nil {
				// If a host has several addresses, the error is that of the first, although another may have timed out.
				if (!errors.Is(err, syscall.ECONNREFUSED) || !time.Now().Before(deadline)) && !slices.Contains(confirmed, m.ID) {
					silent[i] = fmt.Errorf("%s %w (%v): make sure that its machine is off or fenced, and then add %[1]s to --stopped", m.ID, errMemberMayRun, err)
				}
				return
			}
			_ = conn.Close() // nothing was sent
			running[i] = fmt.Errorf("%w: %s at %s may have newer writes. If 'grove status' finds no member that serves, "+
				"stop all members first; if only a proxy answers there, add --force", errMemberRuns, m.ID, m.Addr)
		})
	}
	dials.Wait()
	return cmp.Or(ctx.Err(), cmp.Or(running...), cmp.Or(silent...))
}

// rescue rescues the member that a configuration describes.
func rescue(ctx context.Context, env *cli.Env, from config.Sources, options rescueOptions) error {
	cfg, err := config.Load(from)
	if err != nil {
		return cli.UsageError(err)
	}
	service, named := config.ServiceDataDir(from.File), from.Flags.Changed("data.dir") || os.Getenv("GROVE_DATA__DIR") != ""
	if service != "" && !named && !isSameDirectory(cfg.DataDir, service) && offline.Vacant(service) != nil {
		return cli.UsageError(fmt.Errorf("unless you have changed its unit, the service uses %s instead of %s: name the right "+
			"directory with --data.dir", service, cfg.DataDir))
	}
	r := offline.Rescue{Dir: cfg.DataDir, Self: cluster.Member{ID: cfg.NodeID, Addr: cfg.Listen.Peer}, Leave: append(cfg.Files(), from.File)}
	r.Retired = options.retired
	for _, m := range cfg.Members {
		r.Configured = append(r.Configured, cluster.Member{ID: m.ID, Addr: m.Addr})
		if m.ID == cfg.NodeID {
			r.Self.Addr = m.Addr
		}
	}
	pods := kubernetes.StatefulSet(ctx, &cfg)
	if pods != nil {
		_, ordinal, _ := cluster.SplitPodName(cfg.NodeID)
		r.Self = pods.Pod(ordinal)
	}
	if r.Keys.Ring, err = cli.UntilInterrupt(ctx, func() (*datakey.Keyring, error) { return cfg.Keys.Load(ctx) }); err != nil {
		return backupError(keyError(cfg.Keys.Setting(), err), exitKey)
	}
	if !options.force {
		r.CheckOthers = func(others []cluster.Member) error { return requireStopped(ctx, others, options.stopped) }
	}
	if options.salvage {
		r.Salvage = func(warning string) { printWarnings(env.Out, []string{warning}) }
	}
	done, err := r.Run()
	switch {
	case errors.Is(err, errMemberRuns), errors.Is(err, errMemberMayRun):
		return cli.Fail(err)
	case err != nil && offline.IsDamage(err):
		advice := "Rescue another member, or restore a backup"
		if !options.salvage {
			advice = "Rescue another member, or add --salvage to drop the writes after the damage"
		}
		return backupError(fmt.Errorf("%s. %s", offline.DamageCause(err), advice), exitDamaged)
	case err != nil:
		return backupError(err, exitFile)
	}
	printWarnings(env.Out, rescueWarnings(r.Self, pods))
	if options.retired {
		printWarnings(env.Out, []string{"the cluster of the mistaken rescue never retires: make sure that its members cannot start with its data"})
	}
	text := fmt.Sprintf("%s is the only member of a new cluster: start it with the same settings. The old data is in %s\n%s",
		r.Self.ID, done.Kept, describeLastWrite(r.Self.ID, done.LastWrite))
	return cli.Fail(env.Out.Print(text, struct {
		Node string `json:"node"`
		Data string `json:"data"`
		offline.Rescued
	}{r.Self.ID, r.Dir, done}))
}

// describeLastWrite tells the operator from when on the new cluster lacks the writes of the old cluster.
func describeLastWrite(id string, at time.Time) string {
	if at.IsZero() {
		return id + " has no write of a client"
	}
	return fmt.Sprintf("the last write of %s is from %s, %v ago: the new cluster lacks all later writes",
		id, at.Format(time.RFC3339), max(0, time.Since(at)).Round(time.Second))
}

// rescueWarnings returns what the operator must know after a rescue. pods is nil outside Kubernetes.
func rescueWarnings(self cluster.Member, pods *cluster.StatefulSet) []string {
	warnings := []string{
		"rescue exactly one member: a second rescued member is a second cluster, which grants the same locks",
		fmt.Sprintf("old members retire only when they reach %s at %s: fence by hand those that cannot", self.ID, self.Addr),
		leaseWarning,
	}
	if pods != nil {
		warnings = append(warnings, fmt.Sprintf("before you start %s, keep a copy of the volumes of the other pods, delete those volumes, and run: "+
			`kubectl patch configmap %s -p '{"data":null}'`, self.ID, pods.ConfigMap()))
	}
	return warnings
}
