//go:build slow

package wasm

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	. "github.com/grove-coordination/grove/wasm/wasmtest"
)

// A module in Go parses the largest node with the default limits. With little fuel, its garbage collector changes no
// verdict.
func TestAGuestWithAGarbageCollectorAlwaysAcceptsValidData(t *testing.T) {
	t.Parallel()
	e, err := New(Config{Logger: slog.New(slog.DiscardHandler), Instances: 1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = e.Close() })
	module := sdk.Module{
		Code:     Build(t, "github.com/grove-coordination/grove/examples/validators/json-schema"),
		Settings: []byte(`{"items": {"required": ["name"], "properties": {"name": {"type": "string"}, "weight": {"type": "integer"}}}}`),
	}
	hosts := func(count int) sdk.Write {
		return set("/a", "["+strings.Repeat(`{"name":"host.example.com","weight":100},`, count)+`{"name":""}]`)
	}
	v := load(t, e, module)
	needed, err := v.Measure(t.Context(), hosts(100))
	if err := errors.Join(err, v.Validate(t.Context(), hosts(25_500))); err != nil {
		t.Fatal(err)
	}

	module.Fuel = needed + needed/10
	v = load(t, e, module)
	for i := range 12 {
		if err := v.Validate(t.Context(), hosts(100)); err != nil {
			t.Fatalf("write %d: %v", i, err)
		}
	}
}
