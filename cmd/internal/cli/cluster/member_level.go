package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

func memberUpgradeCommand(env *cli.Env) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use: "upgrade", Short: "Confirm an upgrade, which enables the features of the new release", Args: cli.RangeArgs(0, 0),
		Long: "Confirm an upgrade after you have upgraded every member. Until then, the cluster writes only data that the previous\n" +
			"release can read, so you can roll back. Afterwards you cannot. The command raises the feature level, which is the\n" +
			"version of the cluster's data format, to the highest level that every member supports.\n\n" +
			"The command first runs the checks of 'grove doctor', and prints their warnings. It refuses while a step of the upgrade\n" +
			"would lock out a client or lose data, or if it cannot check that.\n\n" +
			"The exit status is 1 after that refusal, and if a member runs an older release or does not answer.",
		RunE: env.Action(func(ctx context.Context, c *client.Client, _ []string) error {
			levels, err := fetchFeatureLevels(ctx, env.Conn)
			if err != nil {
				return err
			}
			if levels.supportedByAll() > levels.Cluster {
				if !force && levels.supportedByAll() >= int(core.FeatureLevel) { // the checks know only the steps of this release
					if err := checkBeforeConfirming(ctx, env); err != nil {
						return err
					}
				}
				if _, _, err := c.Reconfig(ctx, sdk.Reshape{Members: fmt.Sprintf("level=%d", levels.supportedByAll()), Version: -1}); err != nil {
					return new(memberChange).advise(err)
				}
				levels.Cluster = levels.supportedByAll()
			} else if err := levels.checkNewest(); err != nil {
				return err
			}
			return env.Out.Print(levels.String(), map[string]any{"level": levels.Cluster, "members": levels.Members})
		}),
	}
	cmd.Flags().BoolVar(&force, "force", false, "confirm without the checks, even if clients are locked out")
	return cmd
}

// featureLevels holds the feature level of a cluster and the levels that its members support.
type featureLevels struct{ sdk.FeatureLevels }

// supportedByAll returns the highest level that every member supports, or 0 if a member does not answer.
func (l featureLevels) supportedByAll() int {
	least := 0
	for _, supported := range l.Members {
		if least == 0 || supported < least {
			least = supported
		}
		if supported == 0 {
			return 0
		}
	}
	return least
}

// String describes the level, and what the operator can do about it.
func (l featureLevels) String() string {
	text := fmt.Sprintf("feature level %d", l.Cluster)
	if l.supportedByAll() > l.Cluster {
		return text + fmt.Sprintf("; every member supports %d: 'grove member upgrade' raises it, and you cannot go back to the older release then", l.supportedByAll())
	}
	return text + l.obstacles(l.newest())
}

// newest returns the highest level that the cluster has or a member supports.
func (l featureLevels) newest() int {
	newest := l.Cluster
	for _, supported := range l.Members {
		newest = max(newest, supported)
	}
	return newest
}

// checkNewest returns an error if the cluster lacks a level that a member or this program supports.
func (l featureLevels) checkNewest() error {
	newest := max(l.newest(), int(core.FeatureLevel))
	if l.Cluster == newest {
		return nil
	}
	return fmt.Errorf("the cluster stays at feature level %d, below %d%s", l.Cluster, newest, l.obstacles(newest))
}

// obstacles names the members that keep the cluster from a level, in clauses that each begin with a semicolon.
func (l featureLevels) obstacles(level int) (text string) {
	var silent, old []string
	for id, supported := range l.Members {
		switch {
		case supported == 0:
			silent = append(silent, id)
		case supported < level:
			old = append(old, id)
		}
	}
	slices.Sort(silent)
	slices.Sort(old)
	if len(old) > 0 {
		text += "; these members run an older release: " + strings.Join(old, ", ")
	}
	if len(silent) > 0 {
		text += "; these members do not answer: " + strings.Join(silent, ", ")
	}
	return text
}

// fetchFeatureLevels takes the levels from the cluster report.
func fetchFeatureLevels(ctx context.Context, conn *cli.Connection) (featureLevels, error) {
	report, _, err := conn.ClusterReport(ctx)
	if err != nil {
		return featureLevels{}, err
	}
	if report.Problem != "" {
		return featureLevels{}, errors.New(cli.NotServingReason(report))
	}
	return levelsFromReport(report), nil
}

// levelsFromReport returns the feature levels in a cluster report.
func levelsFromReport(report *zookeeper.ClusterReport) featureLevels {
	levels := featureLevels{sdk.FeatureLevels{Cluster: report.Level, Members: make(map[string]int)}}
	for _, m := range report.Members {
		levels.Members[m.ID] = m.Level
	}
	return levels
}
