package main

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

func TestRealPartRefusesBadFlags(t *testing.T) {
	for flags, want := range map[string]string{
		"--parts=real,one":               "real runs alone",
		"--parts=real --round-trip=-1ms": "--round-trip: must be from",
		"--parts=real --kill=all":        "--kill: must be",
		"--parts=real --sync=1s":         "--sync: must be from",
		"--parts=real --systems=floor":   "--systems: the part real needs",
	} {
		if err := run(t.Context(), strings.Fields(flags), io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", flags, err, want)
		}
	}
}

func TestRealTableShowsMultiplesAndLosses(t *testing.T) {
	writes, again := newOutcome(whole.writes(realLoads, 1, 1, "leader")), newOutcome(logInAgain(5000, "leader"))
	writes.add("grove", map[string]float64{rate: 300, p99: 4, ofLeast: 1.1})
	writes.add("zookeeper", map[string]float64{rate: 200, p99: 9, ofLeast: 1.6})
	again.add("grove", map[string]float64{allWork: 4000, lost: 0, elections: 1})
	again.add("etcd", map[string]float64{allWork: 8000, lost: 1234, elections: 2})
	_, got, _ := strings.Cut(realTable([]*outcome{newOutcome(realWarmUp(whole)), writes, again}), "---|\n")
	const want = `| writes, 1 × 1, leader | 300 (4.0) | 200 (9.0) | – | 1.5 | – |
| … median, times round trip + sync | 1.1 | 1.6 | – | | |
| 5,000 clients of a killed leader work again, ms | 4,000 | – | 8,000 | – | 0.50 |
| … sessions lost | 0 | – | 1,234 | | |
| … elections | 1 | – | 2 | | |
`
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestClickHouseMixUsesNodesThatExistAndKeepsTheSize(t *testing.T) {
	m := newMergeTree(3)
	nodes := m.nodes()
	for n := range 4 * tableParts * mixSteps {
		request := new(securedJute).mix(m, n)
		ops := request.Ops
		if request.Kind != sdk.OpMulti {
			ops = []sdk.Op{*request}
		}
		for _, op := range ops {
			at := slices.Index(nodes, op.Path)
			switch {
			case (at < 0) != (op.Kind == sdk.OpCreate):
				t.Fatalf("request %d: %v of %s would fail", n, op.Kind, op.Path)
			case op.Kind == sdk.OpCreate:
				nodes = append(nodes, op.Path)
			case op.Kind == sdk.OpDelete:
				nodes = slices.Delete(nodes, at, at+1)
			}
		}
		if etcdMix(m, n).IsTxn() != (request.Kind == sdk.OpMulti) || len(nodes) != len(m.nodes()) {
			t.Fatalf("request %d differs for etcd, or leaves %d nodes", n, len(nodes))
		}
	}
}

func TestCrowdWaitsForItsSlowestClientAndCountsLostSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		back := func(after time.Duration, result error) resident {
			return resident{write: func(context.Context) error {
				if time.Since(start) < after {
					return sdk.CodeConnectionLoss
				}
				return result
			}}
		}
		gone, err := crowd{back(0, nil), back(time.Second, errSessionLost), back(5*time.Second, nil)}.write(t.Context())
		if gone != 1 || err != nil || time.Since(start) != 5*time.Second {
			t.Errorf("%d sessions lost after %v, error %v", gone, time.Since(start), err)
		}
		if _, err := (crowd{back(time.Hour, nil)}).write(t.Context()); !errors.Is(err, sdk.CodeConnectionLoss) {
			t.Errorf("a client that never returns gives %v", err)
		}
	})
}
