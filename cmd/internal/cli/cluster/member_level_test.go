package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

// 'member upgrade' fails while the cluster lacks the newest level, and names the members that are the cause.
func TestUpgradeNamesObstacles(t *testing.T) {
	const newest = int(core.FeatureLevel)
	for want, levels := range map[string]sdk.FeatureLevels{
		"run an older release: n2":     {Cluster: newest - 1, Members: map[string]int{"n1": newest, "n2": newest - 1}},
		"run an older release: n1, n2": {Cluster: newest - 1, Members: map[string]int{"n1": newest - 1, "n2": newest - 1}},
		"do not answer: n2":            {Cluster: newest - 1, Members: map[string]int{"n1": newest, "n2": 0}},
		"<nil>":                        {Cluster: newest, Members: map[string]int{"n1": newest, "n2": 0}},
	} {
		if got := fmt.Sprint(featureLevels{levels}.checkNewest()); !strings.HasSuffix(got, want) {
			t.Errorf("%+v: %s, want %q", levels, got, want)
		}
	}
}
