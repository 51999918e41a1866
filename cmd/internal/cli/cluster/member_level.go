package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

func memberUpgrade(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "upgrade", Short: "Let the cluster use what the new release adds, after an upgrade", Args: cli.RangeArgs(0, 0),
		Long: "Raise the feature level of the cluster to the newest that every member supports. Until then the cluster writes only\n" +
			"what the release before can read, and you can go back to it. Afterwards you cannot.",
		RunE: env.Action(func(ctx context.Context, k *client.Client, _ []string) error {
			levels, err := fetchFeatureLevels(ctx, env.Conn)
			if err != nil {
				return err
			}
			if levels.possible() > levels.Cluster {
				if _, _, err := k.Reconfig(ctx, sdk.Reshape{Members: fmt.Sprintf("level=%d", levels.possible()), Version: -1}); err != nil {
					return new(memberChange).advise(err)
				}
				levels.Cluster = levels.possible()
			}
			_, err = fmt.Fprintln(env.Out.Stdout, levels)
			return err
		}),
	}
}

// featureLevels are those of a cluster, as a server tells them.
type featureLevels struct{ sdk.FeatureLevels }

// possible is the newest level that every member supports; 0 when a member does not answer.
func (l featureLevels) possible() int {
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

// String says what the operator can do about the level.
func (l featureLevels) String() string {
	text := fmt.Sprintf("feature level %d", l.Cluster)
	if l.possible() > l.Cluster {
		return text + fmt.Sprintf("; every member supports %d: 'grove member upgrade' raises it, and you cannot go back to the older release then", l.possible())
	}
	newest := l.Cluster
	for _, supported := range l.Members {
		newest = max(newest, supported)
	}
	var silent, old []string
	for id, supported := range l.Members {
		switch {
		case supported == 0:
			silent = append(silent, id)
		case supported < newest:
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

// fetchFeatureLevels asks the servers of --server, one after the other, with the four-letter word conf.
func fetchFeatureLevels(ctx context.Context, conn *cli.Connection) (levels featureLevels, err error) {
	err = errors.New("the server does not tell the feature level: it runs the first release, or zookeeper.four_letter_words does not allow conf")
	config, wrong := conn.ClientConfig()
	if wrong != nil {
		return levels, wrong
	}
	for _, address := range config.Servers {
		report, _ := cli.FourLetterWord(ctx, config, address, "conf")
		if levels, ok := parseLevels(report); ok {
			return levels, nil
		}
	}
	return levels, err
}

// levelsOf are the feature levels in a server's answer.
func levelsOf(report *zookeeper.ClusterReport) featureLevels {
	levels := featureLevels{sdk.FeatureLevels{Cluster: report.Level, Members: make(map[string]int)}}
	for _, m := range report.Members {
		levels.Members[m.ID] = m.Level
	}
	return levels
}

// parseLevels reads the lines featureLevel=N and featureLevel.ID=N.
func parseLevels(report string) (levels featureLevels, ok bool) {
	levels.Members = make(map[string]int)
	for line := range strings.Lines(report) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		level, err := strconv.Atoi(value)
		if err != nil {
			continue
		}
		if id, isMember := strings.CutPrefix(key, "featureLevel."); isMember {
			levels.Members[id] = level
		} else if key == "featureLevel" {
			levels.Cluster, ok = level, true
		}
	}
	return levels, ok
}
