package wasm

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/abi"
	. "github.com/grove-coordination/grove/wasm/wasmtest"
)

// growsToTen returns a module that grows from 2 to 10 pages in its first call, and traps if it does not get them.
func growsToTen() sdk.Module {
	return sdk.Module{Code: Guest(Code(I32(10), 0x3f, 0, 0x6b, 0x40, 0, I32(-1), 0x46, 0x04, 0x40, 0x00, 0x0b, I64(0))).Encode()}
}

func mustAccept(t *testing.T, v *Validator) {
	t.Helper()
	if err := v.Validate(t.Context(), set("/a", "x")); err != nil {
		t.Error(err)
	}
}

func TestPoolClosesTheLongestIdleInstanceFirst(t *testing.T) {
	e := newEngine(t, Config{TotalMemory: 25 * pageSize})
	a, b, c := load(t, e, growsToTen()), load(t, e, growsToTen()), load(t, e, growsToTen())
	for _, v := range []*Validator{a, b, a, c} {
		mustAccept(t, v)
	}
	left, _ := b.Instances()
	if use := e.MemoryUse(); left != 0 || use != (MemoryUse{Bytes: 20 * pageSize, Limit: 25 * pageSize, Evicted: 1}) {
		t.Errorf("b has %d instances: %+v", left, use)
	}
	e.FreeIdle()
	if use := e.MemoryUse(); use.Bytes != 0 {
		t.Errorf("after FreeIdle: %+v", use)
	}
	mustAccept(t, b)
}

func loadIn(t *testing.T, e *Engine, group string, module sdk.Module) *Validator {
	t.Helper()
	loaded, err := e.LoadInGroup(t.Context(), module, group)
	if err != nil {
		t.Fatal(err)
	}
	v := loaded.(*Validator)
	t.Cleanup(func() { _ = v.Close() })
	return v
}

func TestValidatorsOfAGroupShareInstances(t *testing.T) {
	e := newEngine(t, Config{TotalMemory: 25 * pageSize})
	var all []*Validator
	for range 60 {
		all = append(all, loadIn(t, e, "a", growsToTen()))
	}
	for _, v := range all {
		mustAccept(t, v)
	}
	first, _ := all[0].Instances()
	last, bytes := all[59].Instances()
	if use := e.MemoryUse(); first != 0 || last != 1 || bytes != 10*pageSize || use.Bytes != bytes || use.Evicted != 0 {
		t.Errorf("the first has %d instances, and the last %d with %d bytes: %+v", first, last, bytes, use)
	}
	for _, v := range all { // the others continue without it
		mustAccept(t, v)
		if err := v.Close(); err != nil {
			t.Error(err)
		}
	}
	if use := e.MemoryUse(); use.Bytes != 0 || len(e.pool.groups) != 0 {
		t.Errorf("%d groups are left: %+v", len(e.pool.groups), use)
	}
}

func TestSharedInstanceHasTheFuelOfEachValidator(t *testing.T) {
	e := newEngine(t, Config{})
	poor := loadIn(t, e, "a", sdk.Module{Code: checksum(), Fuel: 1000})
	rich := loadIn(t, e, "a", sdk.Module{Code: checksum()})
	write := set("/a", strings.Repeat("x", 5000))
	for range 2 {
		if err := rich.Validate(t.Context(), write); errors.Is(err, ErrFuel) {
			t.Errorf("with much fuel: %v", err)
		}
		if err := poor.Validate(t.Context(), write); !errors.Is(err, ErrFuel) {
			t.Errorf("with little fuel: %v", err)
		}
	}
}

func TestOnlyEqualModulesShareInstances(t *testing.T) {
	e, code := newEngine(t, Config{}), with(func(m *Module) {
		m.Funcs = append(m.Funcs, Func{Export: abi.ExportConfigure, Sig: "ii:I", Body: I64(0)})
	})
	all := []*Validator{
		loadIn(t, e, "a", sdk.Module{Code: code}),
		loadIn(t, e, "b", sdk.Module{Code: code}),
		loadIn(t, e, "", sdk.Module{Code: code}),
		loadIn(t, e, "", sdk.Module{Code: code}),
		loadIn(t, e, "a", sdk.Module{Code: code, Settings: []byte{}}),
		loadIn(t, e, "a", sdk.Module{Code: code, Settings: []byte("x")}),
		loadIn(t, e, "a", sdk.Module{Code: code, Memory: 4 * pageSize}),
		loadIn(t, e, "a", sdk.Module{Code: checksum()}),
	}
	for i, v := range all {
		if count, _ := v.Instances(); count != 1 {
			t.Errorf("module %d has %d instances", i, count)
		}
	}
}

func TestPoolLetsCallsWaitInsteadOfFailing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEngine(t, Config{TotalMemory: 5 * pageSize, Instances: 4})
		v := load(t, e, growsToTen())
		large, err1 := v.take(t.Context())
		small, err2 := v.take(t.Context())
		if err := errors.Join(err1, err2); err != nil {
			t.Fatal(err)
		}
		large.memory.Grow(8) // beyond the limit
		ctx, cancel := context.WithCancel(t.Context())
		var calls sync.WaitGroup
		calls.Go(func() { mustAccept(t, v) })
		calls.Go(func() {
			_, err := small.judge(new(set("/a", "x")), &v.limits)
			if err != nil {
				t.Error(err)
			}
			v.give(small, false)
		})
		calls.Go(func() {
			if err := v.Validate(ctx, set("/a", "x")); !errors.Is(err, context.Canceled) {
				t.Errorf("a call that gives up: %v", err)
			}
		})
		synctest.Wait()
		load(t, e, growsToTen()) // a load does not wait
		if use := e.MemoryUse(); use.Waits != 3 || use.Bytes != 12*pageSize {
			t.Errorf("while one call exceeds the limit: %+v", use)
		}
		cancel()
		synctest.Wait()
		v.give(large, false)
		calls.Wait()
		if use := e.MemoryUse(); use.Bytes != 0 {
			t.Errorf("afterwards: %+v", use)
		}
	})
}

func TestPoolHoldsItsLimitInABurst(t *testing.T) {
	e := newEngine(t, Config{TotalMemory: 25 * pageSize, Instances: 8})
	validators := []*Validator{load(t, e, growsToTen()), load(t, e, growsToTen()), load(t, e, growsToTen()), load(t, e, growsToTen())}
	var calls sync.WaitGroup
	for i := range 100 {
		calls.Go(func() {
			mustAccept(t, validators[i%len(validators)])
			if use := e.MemoryUse(); use.Bytes > use.Limit+10*pageSize {
				t.Errorf("more than one instance beyond the limit: %+v", use)
			}
		})
	}
	calls.Wait()
}
