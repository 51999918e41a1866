package admit_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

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
