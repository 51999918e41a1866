//go:build slow

package wasm

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	. "github.com/grove-coordination/grove/wasm/wasmtest"
)

// siblings is a tree in which /dir has so many small children.
type siblings int

func (siblings) Get(string) sdk.Node { return sdk.Node{Present: true, Data: []byte("small")} }

func (s siblings) Children(path string) (names []string) {
	for i := 0; i < int(s) && path == "/dir"; i++ {
		names = append(names, fmt.Sprint("s", i))
	}
	return names
}

// shares holds the last share of each limit that a call has used.
type shares map[string]float64

func (shares) Warn(int, string) {}

func (shares) Fill(int, []byte) {}

func (s shares) Used(unit string, used, limit uint64) { s[unit] = float64(used) / float64(limit) }

func TestTheDefaultFuelGrowsWithTheNodesRead(t *testing.T) {
	e := newEngine(t, Config{FuelPerByte: 5000, MaxFuel: 10_000_000_000, Instances: 1})
	used := shares{}
	write := set("/tree", "x")
	write.Ops[0].Old, write.Tree, write.Listener = &sdk.Node{}, siblings(9_990), used
	code := Build(t, "./testdata/probe")
	spent, err := load(t, e, sdk.Module{Code: code}).Measure(t.Context(), write)
	if spent > 500_000_000 {
		t.Errorf("the call takes %d fuel, more than reads add for the module of a space", spent)
	}
	if _, judged := errors.AsType[*sdk.Rejection](err); !judged || used["fuel"] > 0.1 || used["bytes of memory"] == 0 {
		t.Errorf("with the default: %v, having used %v", err, used)
	}
	err = load(t, e, sdk.Module{Code: code, Fuel: 10_000_000}).Validate(t.Context(), write)
	if !errors.Is(err, ErrFuel) || used["fuel"] != 1 {
		t.Errorf("with a fixed limit: %v, having used %v", err, used)
	}
	capped := load(t, e, sdk.Module{Code: code, ReadFuel: 1_000_000})
	for range 2 {
		if fuel, err := capped.Measure(t.Context(), write); !errors.Is(err, ErrFuel) || fuel < 11_000_000 || fuel > 12_000_000 {
			t.Errorf("with a cap on what reads add: %v after %d fuel", err, fuel)
		}
	}
	fuel, err := load(t, e, sdk.Module{Code: reader("get", 4, 10, true)}).Measure(t.Context(), write)
	if !errors.Is(err, ErrFuel) || fuel > 12_000_000 {
		t.Errorf("a loop that reads one node ends after %d fuel: %v", fuel, err)
	}
}

func TestATrapSaysWhetherMemoryIsShort(t *testing.T) {
	v := load(t, newEngine(t, Config{MaxFuel: 10_000_000_000}), sdk.Module{Code: Build(t, "./testdata/probe"), Fuel: 10_000_000_000, Memory: 32 << 20})
	for path, want := range map[string]bool{"/memory": true, "/panic": false} {
		err := v.Validate(t.Context(), set(path, "x"))
		if !errors.Is(err, ErrTrap) || strings.HasSuffix(err.Error(), "perhaps for lack of memory") != want {
			t.Errorf("%s: %v", path, err)
		}
	}
}
