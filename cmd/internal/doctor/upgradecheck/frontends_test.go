package upgradecheck

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/plugins"
)

// A member that requires logins starts a frontend only on a system that can confine it.
func TestSystemsThatCannotConfine(t *testing.T) {
	for answer, want := range map[string]string{
		`{"os.name": "linux", "os.arch": "amd64", "os.version": "6.12.0-55.el10"}`: doctor.Warning,
		`{"os.name": "linux", "os.arch": "arm64", "os.version": "7.0"}`:            doctor.Warning,
		`{"os.name": "linux", "os.arch": "amd64", "os.version": "6.8.0-45"}`:       doctor.Problem,
		`{"os.name": "linux", "os.arch": "s390x", "os.version": "6.14.1"}`:         doctor.Problem,
		`{"os.name": "darwin", "os.arch": "arm64", "os.version": "24.1.0"}`:        doctor.Problem,
	} {
		c := withFrontend(func(into any) error { return json.Unmarshal([]byte(answer), into) })
		if found, err := checkFrontends(t.Context(), c); err != nil || found.Worst() != want {
			t.Errorf("%s gives %v, %v, want a %s", answer, found, err, want)
		}
	}
}

func TestUnknownSystemDoesNotPass(t *testing.T) {
	c := withFrontend(func(any) error { return errors.New("no answer") })
	if _, err := checkFrontends(t.Context(), c); err == nil || !strings.Contains(err.Error(), "n1: no answer") {
		t.Errorf("got %v", err)
	}
}

// withFrontend returns a cluster of the last release that requires logins, and whose admin port gives this answer.
func withFrontend(answer func(into any) error) *Cluster {
	vitals := doctor.Vitals{
		Logins:    &doctor.Logins{Required: true},
		Frontends: []doctor.Frontend{{Name: "web", State: plugins.Running, Build: "5f"}},
	}
	return &Cluster{
		Report: &zookeeper.ClusterReport{Members: []zookeeper.MemberReport{{ID: "n1", Level: feature.Floor}}},
		Probes: []doctor.Probe{{ID: "n1", Vitals: vitals}},
		Page:   func(_ context.Context, _, _ string, into any) error { return answer(into) },
	}
}
