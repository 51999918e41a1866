//go:build slow

package faults

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/checks/program"
	"github.com/grove-coordination/grove/cmd/internal/tools/soak"
)

// long selects the long form of the tests.
var long = os.Getenv("GROVE_LONG") != ""

func TestMain(m *testing.M) {
	os.Unsetenv("GROVE_LONG") // a server would refuse it as an unknown key
	m.Run()
}

// The longest part of TestSoak, which has few clients, runs beside the others.
func TestSoak(t *testing.T) {
	t.Parallel()
	binary := program.Grove(t)
	var longest sync.WaitGroup
	defer longest.Wait()
	longest.Go(func() {
		t.Run("ConsumersMissNothingUnderFaults", func(t *testing.T) { consumersMissNothingUnderFaults(t, binary) })
	})
	t.Run("NothingIsLostUnderFaults", func(t *testing.T) { nothingIsLostUnderFaults(t, binary) })
	t.Run("ConsumersMissNothingUnderLoad", func(t *testing.T) { consumersMissNothingUnderLoad(t, binary) })
}

// Nothing is lost and nothing out of order, whatever is done to three servers for a while. grove soak does it for longer.
func nothingIsLostUnderFaults(t *testing.T, binary string) {
	summary, err := soak.Run(t.Context(), soak.Config{
		Binary: binary, Dir: folder(t), Duration: 8 * time.Second, Every: 2 * time.Second, Seed: seed(t),
		Out: t.Output(),
	})
	t.Log(summary.String())
	if err != nil {
		t.Fatal(err)
	}
	if !summary.Good() || summary.Writes == 0 || len(summary.Faults) == 0 {
		t.Error("something is lost or out of order, or nothing was tried")
	}
}

// A durable NATS consumer sees every change in order, whatever is done to the servers and to the processes of NATS.
func consumersMissNothingUnderFaults(t *testing.T, binary string) {
	summary, err := soak.Run(t.Context(), soak.Config{
		Binary: binary, Dir: folder(t), Duration: 12 * time.Second, Every: 4 * time.Second, Writers: 1, NATS: true, Seed: seed(t),
		Out: t.Output(),
	})
	t.Log(summary.String())
	if err != nil {
		t.Fatal(err)
	}
	if !summary.Good() || summary.Events == 0 || len(summary.Faults) == 0 {
		t.Error("a consumer has missed a change, the stream has one twice, or nothing was tried")
	}
}

// A server that acknowledges a write before it is committed is caught.
// Its reply has no new version of the node, so the first write of a counter shows the fault.
func TestEarlyAcknowledgementIsCaught(t *testing.T) {
	t.Parallel()
	summary, err := soak.Run(t.Context(), soak.Config{
		Binary: program.Build(t, program.GrovePackage, "-tags", "planted_early"),
		Dir:    folder(t), Duration: time.Second, Every: time.Second, Faults: []string{"kill"},
	})
	t.Log(summary.String(), err) // after a loss, the run gives the nodes only a few seconds to answer
	if !errors.Is(summary.Err(), soak.ErrLost) {
		t.Error("writes were acknowledged early, and nobody saw it")
	}
}

// Under a full write load and without faults, durable consumers receive every acknowledged write, and no gap.
func consumersMissNothingUnderLoad(t *testing.T, binary string) {
	config := soak.Config{Binary: binary, Dir: folder(t), Nodes: 1, Duration: 3 * time.Second, Every: time.Hour, Writers: 1, NATS: true, Load: true}
	if long {
		config.Nodes, config.Duration = 3, time.Minute
	}
	summary, err := soak.Run(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	if t.Log(summary.String()); !summary.Good() || summary.Load.Writes == 0 {
		t.Error("a consumer has missed a write, the stream has a gap, or nothing was written")
	}
}

// seed returns a random seed, and logs it.
func seed(t *testing.T) uint64 {
	seed := uint64(time.Now().UnixNano())
	t.Log("seed", seed)
	return seed
}

// folder returns a folder for a run. If the test fails, it prints the end of each server's log before the folder is deleted.
func folder(t *testing.T) string {
	dir := t.TempDir()
	t.Cleanup(func() {
		if !t.Failed() {
			return
		}
		logs, _ := filepath.Glob(filepath.Join(dir, "*.log")) // the pattern is valid
		for _, name := range logs {
			program.ShowLog(t, name)
		}
	})
	return dir
}
