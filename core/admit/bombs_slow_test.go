//go:build slow

package admit_test

import (
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	. "github.com/grove-coordination/grove/wasm/wasmtest"
)

// TestBombsHoldUpNobody has one client set off bombs, one after the other, while another writes and garbage is collected.
// If a bomb held up the others, the writes or the collection would not come to an end.
func TestBombsHoldUpNobody(t *testing.T) {
	n := server(t)
	armourer, prober, bomber := connect(t, n), connect(t, n), connect(t, n)
	armourer.put("/probe", nil)
	var names []string
	for i := range 8 { // each has its own quarantine, after 16 faults
		names = append(names, fmt.Sprint("bomb", i))
	}
	for _, bomb := range Bombs {
		t.Run(bomb.Name, func(t *testing.T) {
			armourer.arm(BombGuest(bomb).Encode(), "", names...)
			var gone atomic.Int64 // bombs that went off
			over, ended := make(chan struct{}), make(chan struct{})
			go func() { // ends when the prober is done
				defer close(ended)
				for i := 0; i < 15*len(names); i++ {
					if code := bomber.ask(create("/"+names[i%len(names)]+"/x", nil)); code != sdk.CodeBadArguments {
						t.Errorf("bomb %d: %v", i, code)
					}
					gone.Add(1)
					select {
					case <-over:
						return
					default:
					}
				}
			}()
			const probes = 30
			for i := range probes {
				if code := prober.ask(write("/probe", fmt.Sprint(i))); code != sdk.OK {
					t.Errorf("probe %d: %v", i, code)
				}
			}
			runtime.GC()
			before := gone.Load()
			close(over)
			<-ended
			if gone.Load() == 0 {
				t.Error("no bomb went off")
			}
			t.Logf("%d bombs beside %d probes", before, probes)
		})
	}
	for _, status := range n.Rules() {
		if status.Failed != status.Calls {
			t.Errorf("%+v", status)
		}
	}
}
