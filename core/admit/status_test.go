package admit_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// clumsy is a rule whose module needs 10 ms for a failure, on data that begins with "bad" or on everything.
func clumsy(t *testing.T, more string) (w *world, broken *atomic.Bool, calls *atomic.Int64) {
	broken, calls = new(atomic.Bool), new(atomic.Int64)
	w = looking(t, more, func(write sdk.Write) error {
		calls.Add(1)
		if broken.Load() || strings.HasPrefix(string(write.Ops[0].Data), "bad") {
			time.Sleep(10 * time.Millisecond)
			return errors.New("trapped")
		}
		return nil
	})
	return w, broken, calls
}

// However often a client sends data on which the module fails, that of others is judged.
func TestFailureConcernsItsWriteAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _, _ := clumsy(t, "")
		for i := range 100 {
			if _, refusal := w.judge(set("/config/a", fmt.Sprint("bad ", i))); refusal == nil || !strings.Contains(refusal.Reason, "trapped") {
				t.Fatalf("bad write %d: %v", i, refusal)
			}
		}
		if _, refusal := w.judge(set("/config/a", "good")); refusal != nil {
			t.Errorf("after bad writes: %v", refusal)
		}
		if status := w.door.Rules()[0]; status.Quarantined != 0 || status.LastFault != "trapped" || status.Failed != 100 {
			t.Errorf("%+v", status)
		}
	})
}

// The same while other clients send nothing else.
func TestBadClientsLockOutNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _, _ := clumsy(t, "")
		var bad sync.WaitGroup
		over := make(chan struct{})
		for range 8 {
			bad.Go(func() {
				for {
					select {
					case <-over:
						return
					default:
						w.judge(set("/config/a", "bad"))
					}
				}
			})
		}
		for i := range 50 {
			time.Sleep(time.Duration(i) * 10 * time.Millisecond)
			began := time.Now()
			if _, refusal := w.judge(set("/config/a", "good")); refusal != nil || time.Since(began) > time.Second {
				t.Errorf("good write %d after %v: %v", i, time.Since(began), refusal)
			}
		}
		close(over)
		bad.Wait()
	})
}

// A change of the rule ends the quarantine: the module may get other settings.
func TestChangedRuleIsNotQuarantined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, broken, _ := clumsy(t, "")
		broken.Store(true)
		for range 20 {
			w.judge(set("/config/a", "x"))
		}
		w.rules["r"] = []byte(rule(w.stage("looks"), `,"order":1`))
		w.update()
		if status := w.door.Rules()[0]; status.Quarantined != 0 {
			t.Errorf("%+v", status)
		}
	})
}

func TestTimeIsCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := looking(t, "", func(write sdk.Write) error {
			time.Sleep(time.Duration(len(write.Ops[0].Data)) * time.Millisecond)
			return nil
		})
		w.verdict(set("/config/a", "xxx"))
		w.verdict(set("/config/a", "x"))
		w.update() // the counts go on
		if status := w.door.Rules()[0]; status.Nanos != 4e6 || status.MaxNanos != 3e6 || status.Calls != 2 {
			t.Errorf("%+v", status)
		}
	})
}

// A refusal is counted under its code, and the last one is told; both go on when the rule changes.
func TestDenialsAreToldByCode(t *testing.T) {
	code := sdk.CodeBadArguments
	w := looking(t, "", func(write sdk.Write) error { return &sdk.Rejection{Code: code, Reason: "no"} })
	w.verdict(set("/config/a", "x"))
	code = sdk.CodeNoAuth
	w.verdict(set("/config/b", "x"))
	w.verdict(set("/config/c", "x"))
	w.rules["r"] = []byte(rule(w.stage("looks"), `,"mode":"audit"`))
	w.update()
	w.verdict(set("/config/d", "x"))
	status := w.door.Rules()[0]
	if status.Denied != 3 || status.Codes["bad arguments"] != 1 || status.Codes["not authorized"] != 2 || status.Audited != 1 || status.Version != w.at {
		t.Errorf("%+v", status)
	}
	if last := status.LastDenial; last.Path != "/config/d" || last.Reason != "audit: no" {
		t.Errorf("last %+v", last)
	}
}

func TestHistograms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := looking(t, "", func(write sdk.Write) error {
			time.Sleep(time.Duration(len(write.Ops[0].Data)) * 250 * time.Nanosecond)
			return nil
		})
		for _, size := range []int{0, 4, 5, 16, 17, 10_000_000} {
			w.verdict(set("/config/a", strings.Repeat("x", size)))
		}
		w.update() // the counts go on
		status := w.door.Rules()[0]
		counts, bounds := status.Times.Counts, status.Times.Bounds
		if len(counts) != 10 || len(bounds) != 9 || bounds[0] != 1000 || bounds[8] != 65_536_000 {
			t.Fatalf("%+v", status.Times)
		}
		if counts[0] != 2 || counts[1] != 2 || counts[2] != 1 || counts[9] != 1 {
			t.Errorf("counts %v", counts)
		}
		if fuels := status.Fuels.Counts; slices.Max(fuels) != 0 {
			t.Errorf("fuel of a validator that has none: %v", fuels)
		}
	})
}

// While many clients repeat a write on which the module fails, another one is judged at once.
func TestRepeatedBadWritesLockNobodyOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _, _ := clumsy(t, "")
		ctx, stop := context.WithCancel(t.Context())
		var writers sync.WaitGroup
		for session := range int64(50) {
			writers.Go(func() {
				for ctx.Err() == nil {
					w.door.Judge(ctx, session, nil, set("/config/a", "bad"))
					time.Sleep(time.Millisecond)
				}
			})
		}
		time.Sleep(3 * time.Second)
		began := time.Now()
		if v := w.door.Judge(ctx, 99, nil, set("/config/a", "good")); v.Refusal != nil || time.Since(began) > 10*time.Millisecond {
			t.Errorf("after %v: %v", time.Since(began), v.Refusal)
		}
		stop()
		writers.Wait()
	})
}

// withSiblings returns a world with one rule on /config/*, which has these keys, and so many nodes there.
func withSiblings(t *testing.T, count int, data, keys string) *world {
	t.Helper()
	w := newWorld()
	t.Cleanup(w.door.Close)
	w.nodes["/config"] = ""
	for i := range count {
		w.nodes[fmt.Sprint("/config/s", i)] = data
	}
	if refusal := w.install("r", `{"paths":["/config/*"],`+keys+`}`); refusal != nil {
		t.Fatal(refusal)
	}
	return w
}

const readsAll = `before.children(parent).all(p, before.text(p).size() > 0)`

func TestAnExpressionReadsAsManyNodesAsTheLimitAllows(t *testing.T) {
	w := withSiblings(t, 9_000, strings.Repeat("x", 2000), `"cel":"`+readsAll+`"`)
	if _, refusal := w.judge(set("/config/s0", "x")); refusal != nil {
		t.Error(refusal)
	}
	if got := w.door.Rules()[0].NearLimit; got != "a write took 9000 of 10000 reads of nodes" {
		t.Errorf("the status says %q", got)
	}
}

// Large nodes give much fuel for their reads. The limit of one evaluation stays, and the status says when it comes near.
func TestTheStatusNamesTheLimitOfOneEvaluation(t *testing.T) {
	searches := `before.children(parent).all(p, before.text(p).indexOf('` + strings.Repeat("y", 400) + `') < 0)`
	w := withSiblings(t, 1000, strings.Repeat("x", 2000), `"cel":"`+searches+`"`)
	if _, refusal := w.judge(set("/config/s0", "x")); refusal != nil {
		t.Fatal(refusal)
	}
	if got := w.door.Rules()[0].NearLimit; !strings.HasSuffix(got, " of 10000000 fuel") {
		t.Errorf("the status says %q", got)
	}
}

// The nodes that only a warning depends on may change all the time, so the write is not judged again for them.
func TestACheckThatOnlyWarnsGuardsNothing(t *testing.T) {
	for keys, want := range map[string]bool{
		`"checks":[{"cel":"before.has('/config/s1')"}]`:             true,
		`"checks":[{"warn":true,"cel":"before.has('/config/s1')"}]`: false,
		`"mode":"warn","cel":"before.has('/config/s1')"`:            false,
	} {
		guards := withSiblings(t, 2, "x", keys).verdict(set("/config/s0", "x")).Guards
		if strings.Contains(fmt.Sprint(guards), "/config/s1") != want {
			t.Errorf("%s: the guards are %v", keys, guards)
		}
	}
}

// Defaults become part of the data, so the nodes that they come from must not change, also under a rule that only warns.
func TestDefaultsOfARuleThatOnlyWarnsAreGuarded(t *testing.T) {
	w := looking(t, `,"mode":"warn","defaults":true,"reads":"tree"`, func(write sdk.Write) error {
		write.Tree.Get("/config/template")
		write.Fill(0, []byte("filled"))
		return nil
	})
	verdict := w.verdict(set("/config/a", "x"))
	if verdict.Filled == nil || !strings.Contains(fmt.Sprint(verdict.Guards), "/config/template") {
		t.Errorf("the write is %+v, and the guards are %v", verdict.Filled, verdict.Guards)
	}
}

func TestACheckThatOnlyWarnsNeverRefuses(t *testing.T) {
	const enforced = `{"cel":"newText != 'bad'"}`
	warns := func(cel string) string { return `{"warn":true,"cel":"` + cel + `"}` }
	tooMany := warns(`before.children(parent).all(p, !before.has(p+'/a') && !before.has(p+'/b') && before.has(p))`)
	for _, test := range []struct{ keys, want string }{
		{`"fuel":10000,"checks":[` + warns(`before.text('/big') != ''`) + `,` + enforced + `]`, "more than 10000 fuel"},
		{`"checks":[` + tooMany + `,` + enforced + `]`, "reads more than 10000 nodes"},
		{`"checks":[` + warns(`1 / (size(newText) - 1) == 1`) + `,` + enforced + `]`, "division by zero"},
		{`"mode":"warn","fuel":10000,"cel":"before.text('/big') != ''"`, "more than 10000 fuel"},
	} {
		w := withSiblings(t, 3_400, "x", test.keys)
		w.nodes["/big"] = strings.Repeat("x", 20_000)
		if refusal := w.install("s", `{"paths":["/config/*"],"cel":"newText != 'bad' && !before.has('/stop')"}`); refusal != nil {
			t.Fatal(refusal)
		}
		verdict := w.verdict(set("/config/s0", "x"))
		if verdict.Refusal != nil || !strings.Contains(fmt.Sprint(verdict.Warnings), test.want) {
			t.Errorf("%s: %v, with the warnings %v", test.keys, verdict.Refusal, verdict.Warnings)
		}
		if _, refusal := w.judge(set("/config/s0", "bad")); refusal == nil {
			t.Errorf("%s: bad data passes", test.keys)
		}
	}
}

func TestTheStatusReportsTroubleForAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := looking(t, "", func(write sdk.Write) error {
			write.Listener.(interface{ Used(string, uint64, uint64) }).Used("fuel", uint64(100*len(write.Ops[0].Data)), 1000)
			if string(write.Ops[0].Data) == "poison" {
				return errors.New("trapped")
			}
			return nil
		})
		expect := func(failing bool, near string) {
			t.Helper()
			if got := w.door.Rules()[0]; got.Failing != failing || got.NearLimit != near {
				t.Errorf("got %t %q, want %t %q", got.Failing, got.NearLimit, failing, near)
			}
		}
		w.judge(set("/config/a", "7 bytes"))
		expect(false, "")
		w.judge(set("/config/a", "8 bytes."))
		w.judge(set("/config/a", "poison"))
		w.judge(set("/config/a", "good"))
		w.update() // another rule has changed
		time.Sleep(59 * time.Minute)
		expect(true, "a write took 800 of 1000 fuel")
		time.Sleep(time.Minute)
		expect(false, "")
	})
}

func TestADenialOfTheLastReleaseHidesAPrivatePath(t *testing.T) {
	w, _, _ := clumsy(t, "")
	w.judge(set("/config/a", "bad"))
	ann, bob := sdk.Identity{Scheme: sdk.SchemeSASL, ID: "ann"}, sdk.Identity{Scheme: sdk.SchemeSASL, ID: "bob"}
	records := w.door.Records()
	record := &records[0]
	expect := func(what string, reader sdk.Identity, want int) {
		if shown := w.door.Show(records, []sdk.Identity{reader}); len(shown) != want {
			t.Errorf("%s: %s sees %+v", what, reader.ID, shown)
		}
	}

	record.ACLs = [][]sdk.ACL{{{Perms: sdk.PermRead, Identity: ann}}}
	expect("an open path with a private reason", bob, 1)
	record.PathACL = nil
	expect("an old record", ann, 1)
	expect("an old record", bob, 0)
	record.ACLs, record.Secret = nil, true
	expect("an old record with too many ACLs", bob, 0)
	record.Secret = false
	expect("an old record of an open node", bob, 1)
}
