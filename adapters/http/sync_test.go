package http_test

import (
	"context"
	"encoding/json"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// lagging is a member that gets the writes of other members only when a request syncs.
type lagging struct {
	sdk.Host
	catchUp func()
}

func (l lagging) Sync(context.Context) error {
	l.catchUp()
	return nil
}

func TestReadIncludesTheWritesAtOtherMembers(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node := open(t, core.Config{})
		other := serve(t, node, http.Config{})
		other.ask("PUT", "/v1/data?create=true&path=/a", "old", nil)
		a := serve(t, lagging{node, func() { other.send("PUT", "/v1/data?path=/a", "new") }}, http.Config{})
		a.has("GET", "/v1/node?path=/a&sync=false", "", `"data":"old"`)
		a.has("GET", "/v1/node?path=/a", "", `"data":"new"`)
	})
}

// Each read that openapi.json describes with the parameter sync syncs once. The console's overview needs no leader.
func TestEveryReadSyncsAsDescribed(t *testing.T) {
	var d struct {
		Paths map[string]map[string]json.RawMessage
	}
	if text, err := os.ReadFile("openapi.json"); err != nil || json.Unmarshal(text, &d) != nil {
		t.Fatal("cannot read openapi.json:", err)
	}
	simtest.Run(t, func(t *testing.T) {
		var syncs atomic.Int32
		a := serve(t, lagging{open(t, core.Config{}), func() { syncs.Add(1) }}, http.Config{}).admin()
		for route, methods := range d.Paths {
			get := string(methods["get"])
			if get == "" || route == "/v1/watch" || route == "/v1/election/observe" { // they stream
				continue
			}
			want := map[string]int32{"": 0}
			if strings.Contains(get, "parameters/Sync") {
				want = map[string]int32{"": 1, "?sync=true": 1, "?sync=false": 0}
			}
			for query, count := range want {
				got := a.send("GET", route+query, "")
				if made := syncs.Swap(0); made != count || strings.Contains(got.text, "is not known here") {
					t.Errorf("%s%s syncs %d times, want %d: %.200s", route, query, made, count, got.text)
				}
			}
		}
		for _, route := range []string{"/v1/status", "/v1/members", "/v1/doctor", "/v1/counters", "/v1/frontends"} {
			if a.send("GET", route, ""); syncs.Load() != 0 {
				t.Fatalf("%s needs a leader", route)
			}
		}
	})
}
