package admit_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

var super = []sdk.Identity{sdk.Anyone, sdk.Super}

func TestSuper(t *testing.T) {
	tests := []struct {
		rule    string
		who     []sdk.Identity
		refused bool
	}{
		{``, super, true},
		{`,"super":"judge"`, super, true},
		{`,"super":"bypass"`, super, false},
		{`,"super":"bypass"`, []sdk.Identity{sdk.Anyone, {Scheme: "digest", ID: "super:x"}}, true},
		{`,"super":"bypass"`, nil, true},
	}
	for _, test := range tests {
		w := newWorld()
		w.install("r", rule(w.stage("no-bad"), test.rule))
		verdict := w.door.Judge(context.Background(), 7, test.who, set("/config/a", "bad"))
		if (verdict.Refusal != nil) != test.refused || verdict.Rules != 1 {
			t.Errorf("%s by %v: %+v", test.rule, test.who, verdict)
		}
		w.door.Close()
	}
	w := newWorld()
	defer w.door.Close()
	if refusal := w.install("r", rule(w.stage("no-bad"), `,"super":"obey"`)); refusal == nil || !strings.Contains(refusal.Reason, "super") {
		t.Errorf("refusal %+v", refusal)
	}
}

// Whatever super does past a rule can be seen afterwards, three times.
func TestEveryBypassIsRecorded(t *testing.T) {
	var log bytes.Buffer
	w := newWorld()
	w.door = admit.New(admit.Config{Engine: w, Nodes: w, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	defer w.door.Close()
	w.install("r", rule(w.stage("fails"), `,"super":"bypass"`))
	w.install("other", rule(w.stage("no-bad"), ""))
	multi := &sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{
		*set("/elsewhere", "x"), *set("/config/b", "x"), *set("/config/c", "x"), *set("/elsewhere", "x"), *set("/config/d", "x"),
	}}
	for _, op := range []*sdk.Op{set("/config/a", "x"), multi, set("/elsewhere", "x")} {
		if verdict := w.door.Judge(context.Background(), 7, super, op); verdict.Refusal != nil {
			t.Errorf("refused: %v", verdict.Refusal)
		}
	}
	if verdict := w.door.Judge(context.Background(), 7, super, set("/config/a", "bad")); verdict.Refusal == nil {
		t.Error("the other rule, which is asked first, does not judge")
	}
	status := w.door.Rules()[1]
	if status.Name != "r" || status.Bypassed != 4 || status.Calls != 0 || status.LastDenial.Path != "/config/d" {
		t.Errorf("%+v", status)
	}
	var paths []string
	for _, d := range w.door.Denials() {
		if strings.HasPrefix(d.Reason, "bypassed: ") && d.Validator == "r" {
			paths = append(paths, d.Path)
		}
	}
	if got := strings.Join(paths, " "); got != "/config/a /config/b /config/c /config/d" {
		t.Errorf("denials of %s", got)
	}
	if lines := strings.Count(log.String(), "a write of auth.super bypassed a validator"); lines != 4 {
		t.Errorf("%d lines of log", lines)
	}
}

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
