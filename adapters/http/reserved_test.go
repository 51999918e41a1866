package http_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
)

func allocated() uint64 {
	synctest.Wait()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.TotalAlloc
}

// A zero takes six bytes in JSON, and one client may have 4 MiB.
func TestJSONWithoutRoomIsNeverEncoded(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{ClientMemory: 8 << 20}), http.Config{})
		a.ask("PUT", "/v1/data?create=true&path=/fits", strings.Repeat("\x00", 400_000), nil)
		a.ask("GET", "/v1/node?path=/fits", "", nil)

		s := a.watch("pattern=/big/zeros&data=true", "")
		s.want("ready", "")
		a.ask("PUT", "/v1/data?create=true&path=/big/zeros", strings.Repeat("\x00", 1_000_000), nil)
		s.want("gap", "")
		for _, address := range []string{"/v1/node?path=/big/zeros", "/v1/children?path=/big&data=true", "/v1/snapshot?path=/big"} {
			wantText(t, a.fails("GET", address, "", 503, "Busy"), "one client may take 4096 KiB")
			before := allocated()
			a.begin(get, address)
			if cost := allocated() - before; cost > 3<<20 {
				t.Errorf("the refusal of %s allocates %d bytes", address, cost)
			}
		}
	})
}

// The names of all keys exceed one client's memory.
func TestAListOfKeysWaitsForMemory(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node := open(t, core.Config{ClientMemory: 1 << 20})
		a, do := serveKeysOf(t, node)
		for i := range 150 {
			do(putKey(fmt.Sprint(i, strings.Repeat("k", 4000))))
		}
		other, began := node.ClientBudget().Open("", func(error) {}), time.Now()
		err := other.Hold().Reserve(t.Context(), sdk.ForWork, 2<<20)
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(time.Second, other.Close)
		a.has("GET", "/v1/keys?limit=1", "", `"key":"0kk`)
		if time.Since(began) < time.Second {
			t.Error("the list has not waited")
		}
	})
}
