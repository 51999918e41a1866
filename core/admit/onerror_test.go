package admit_test

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

type tooLarge struct{}

func (tooLarge) Error() string { return "write is too large for the module" }
func (tooLarge) NotRun() bool  { return true }

// fragile refuses "bad", fails on "poison" and on more than two operations, and has no room for "huge".
func fragile(write sdk.Write) error {
	time.Sleep(10 * time.Millisecond)
	if len(write.Ops) > 2 {
		return errors.New("fuel exhausted")
	}
	for i, op := range write.Ops {
		switch string(op.Data) {
		case "bad":
			return &sdk.Rejection{Op: i, Code: sdk.CodeBadArguments, Reason: "is bad"}
		case "poison":
			return errors.New("trapped")
		case "huge":
			return tooLarge{}
		}
	}
	return nil
}

func sets(data ...string) *sdk.Op {
	multi := &sdk.Op{Kind: sdk.OpMulti}
	for _, each := range data {
		multi.Ops = append(multi.Ops, *set("/config/a", each))
	}
	return multi
}

func TestOnlyAFailureOfTheModuleReachesOnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := looking(t, `,"reads":"old","on_error":"allow"`, fragile)
		numbered := sets("x", "x")
		numbered.Ops[0] = sdk.Op{Kind: sdk.OpCreate, Mode: sdk.ModePersistentSequential, Path: "/config/n"}
		numbered.Ops[1].Path = "/config/n0000000000"
		for want, op := range map[string]*sdk.Op{
			"is bad": sets("x", "x", "x", "bad"), "split it": sets("x", "x", "x"), "too large for the module": set("/config/a", "huge"),
			"use two transactions": numbered, "bad": sets("poison", "bad"),
		} {
			if _, refusal := w.judge(op); refusal == nil || !strings.Contains(refusal.Reason, want) {
				t.Errorf("%v, want %q", refusal, want)
			}
		}
		if _, refusal := w.judge(set("/config/a", "poison")); refusal != nil {
			t.Fatal(refusal)
		}
		if all := w.door.Denials(); all[len(all)-1].Reason != "allowed: validator failed: trapped" {
			t.Errorf("the write that passed is not listed: %+v", all)
		}
	})
}

func TestFloodingTheQuarantineLetsNoWritePassUnchecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := looking(t, `,"on_error":"allow"`, fragile)
		for range 16 {
			w.judge(set("/config/a", "poison"))
		}
		var flood sync.WaitGroup
		for range 100 {
			flood.Go(func() { w.judge(set("/config/a", "poison")) })
		}
		synctest.Wait()
		if _, refusal := w.judge(set("/config/a", "bad")); refusal == nil || refusal.Reason != "is bad" {
			t.Errorf("%v", refusal)
		}
		flood.Wait()
	})
}
