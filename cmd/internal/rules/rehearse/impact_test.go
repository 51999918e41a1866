package rehearse

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// slowNodes takes a second to read a node, and its locks are ephemeral.
type slowNodes struct{ nodes }

func (s slowNodes) Get(ctx context.Context, path string) ([]byte, sdk.Stat, error) {
	select {
	case <-ctx.Done():
		return nil, sdk.Stat{}, ctx.Err()
	case <-time.After(time.Second):
	}
	data, stat, err := s.nodes.Get(ctx, path)
	if strings.Contains(path, "lock") {
		stat.EphemeralOwner = 1
	}
	return data, stat, err
}

func TestSurveyEndsInTimeAndNamesLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tree := nodes{"/": "", "/a": "", "/a/bad": "9", "/a/lock-0000000001": "host", "/a/lock-0000000002": "host"}
		for i := range 100 {
			tree[fmt.Sprint("/a/n", i)] = "1"
		}
		cfg, began := Config{Rule: admit.Rule{Paths: []string{"/a/*"}, CEL: "new == 1", Format: "json"}}, time.Now()
		impact := Survey{Source: slowNodes{tree}, Limit: 20 * time.Second}.Run(t.Context(), "r", cfg)
		if took := time.Since(began); took != 20*time.Second || !errors.Is(impact.Err, ErrTimeLimit) {
			t.Errorf("after %v: %v", took, impact.Err)
		}
		report := strings.Join(impact.Warnings(), "\n")
		if impact.Refused != 3 || !strings.Contains(report, "with --exclude '/a/lock-*',") || !strings.Contains(report, "incomplete") {
			t.Error(report)
		}
	})
}
