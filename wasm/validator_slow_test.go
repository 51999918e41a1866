//go:build slow

package wasm

import (
	"errors"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	. "github.com/grove-coordination/grove/wasm/wasmtest"
)

func TestLargeWrites(t *testing.T) {
	e := newEngine(t, Config{})
	small := load(t, e, sdk.Module{Code: with(func(*Module) {})}) // two pages: its grove_alloc lies
	if err := small.Validate(t.Context(), set("/a", strings.Repeat("x", 200_000))); !errors.Is(err, ErrAnswer) {
		t.Errorf("larger than the memory is: %v", err)
	}
	if err := small.Validate(t.Context(), set("/a", strings.Repeat("x", 17<<20))); !errors.Is(err, ErrTooLarge) {
		t.Errorf("larger than the memory may be: %v", err)
	}
	guest := load(t, e, sdk.Module{Code: Build(t, typedGuest), Fuel: 100_000_000})
	for _, size := range []int{70_000, 10, 1 << 20} {
		if err := guest.Validate(t.Context(), set("/a", `"`+strings.Repeat("x", size)+`"`)); err != nil {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}

func TestAdmittingDoesNotAllocate(t *testing.T) {
	v := load(t, newEngine(t, Config{}), sdk.Module{Code: Build(t, typedGuest)})
	ctx, write := t.Context(), set("/config/a", `{"a": 1}`)
	if n := testing.AllocsPerRun(1000, func() {
		if err := v.Validate(ctx, write); err != nil {
			t.Error(err)
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
