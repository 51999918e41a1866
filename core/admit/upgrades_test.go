package admit_test

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/wasm"
	. "github.com/grove-coordination/grove/wasm/wasmtest"
)

// machine is a world whose modules are WebAssembly, run as in a server.
func machine(t testing.TB, cache string) *world {
	t.Helper()
	engine, err := wasm.New(wasm.Config{Logger: slog.New(slog.DiscardHandler), CacheDir: cache})
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld()
	w.door = admit.New(admit.Config{Engine: engine, Nodes: w, Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(func() {
		w.door.Close()
		if err := engine.Close(); err != nil {
			t.Error(err)
		}
	})
	return w
}

func TestRulesOfOneModuleShareInstances(t *testing.T) {
	w := machine(t, "")
	digest := w.stage(string(Guest(I64(0)).Encode()))
	for i := range 60 {
		if refusal := w.install(fmt.Sprint("r", i), rule(digest, "")); refusal != nil {
			t.Fatal(refusal)
		}
	}
	if _, refusal := w.judge(set("/config/a", "x")); refusal != nil {
		t.Fatal(refusal)
	}
	instances, calls := 0, int64(0)
	for _, status := range w.door.Rules() {
		instances, calls = instances+status.Instances, calls+status.Calls
	}
	if instances != 1 || calls != 60 {
		t.Errorf("%d instances for %d calls", instances, calls)
	}
}

// TestTrapsHurtNobody has a module trap on some writes, while others are judged by rules of their own.
func TestTrapsHurtNobody(t *testing.T) {
	w := machine(t, t.TempDir())
	// Divides by the lowest bit of the data's last byte, which stands nine bytes before the end of the request.
	trapping := Guest(Code(I32(1), 0x20, 0, 0x20, 1, 0x6a, I32(9), 0x6b, 0x2d, 0, 0, I32(1), 0x71, 0x6d, 0x1a, I64(0)))
	w.install("traps", `{"module":"`+w.stage(string(trapping.Encode()))+`","paths":["/traps/**"],"reads":"none"}`)
	w.install("sound", rule(w.stage(string(Guest(I64(0)).Encode())), ""))
	var group sync.WaitGroup
	for range 4 {
		group.Go(func() {
			for range 500 {
				if verdict := w.door.Judge(context.Background(), 7, nil, set("/config/a", "x")); verdict.Refusal != nil {
					t.Errorf("a sound one refuses: %v", verdict.Refusal)
				}
			}
		})
	}
	for i := range 200 {
		w.door.Judge(context.Background(), 7, nil, set("/traps/a", string([]byte{byte(i)})))
	}
	group.Wait()
	for _, status := range w.door.Rules() {
		if status.Name == "sound" && (status.Failed != 0 || status.Calls != 2000) {
			t.Errorf("%+v", status)
		}
		if status.Name == "traps" && (status.Failed != 100 || status.Quarantined != 0 || !strings.Contains(status.LastFault, "divide by zero")) {
			t.Errorf("%+v", status)
		}
		if status.Instances > runtime.GOMAXPROCS(0) || status.Memory > uint64(status.Instances)<<20 {
			t.Errorf("%s: %d instances, %d bytes", status.Name, status.Instances, status.Memory)
		}
	}
}
