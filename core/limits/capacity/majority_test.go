package capacity

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// gateOf returns the gate of the first of some members, which are called n1, n2 and so on. Each is described by words. A
// number is its capacity, and its steady capacity is twice that.
func gateOf(data int64, described string) *Gate {
	g := &Gate{Self: "n1"}
	g.SetData(data)
	var members []sdk.Member
	for i, text := range strings.Split(described, ",") {
		members = append(members, sdk.Member{ID: fmt.Sprint("n", i+1), Observer: strings.Contains(text, "observer")})
	}
	g.SetMembers(members)
	for i, text := range strings.Split(described, ",") {
		words := strings.Fields(text)
		is := func(word string) bool { return slices.Contains(words, word) }
		c := Condition{
			DiskLow: is("disk"), Troubled: is("troubled"), Paused: is("paused") || is("halted"), Halted: is("halted"),
			Spare: is("spares"),
		}
		if bytes, err := strconv.ParseInt(words[0], 10, 64); err == nil {
			c.Report = Report{Limit: 4 * bytes, Now: bytes, Steady: 2 * bytes}
		}
		if !c.Paused && !c.Troubled {
			c.Data = data
		}
		if g.SetCondition(members[i].ID, c); is("down") {
			g.SetDown(members[i].ID)
		}
	}
	return g
}

// outcome says what the cluster accepts, and what the member does.
func outcome(g *Gate) string {
	accepts, p := "writes", g.Pause()
	if s := g.State(); g.LowDisk() {
		accepts = "deletes, disk of " + s.LowDisk
	} else if g.Full() {
		accepts = "deletes, memory of " + s.Member
	}
	switch {
	case p.Memory && !p.Spare:
		return accepts + "; only stores"
	case p.Memory, p.Disk:
		return accepts + "; pauses"
	}
	return accepts
}

func TestWhoPausesAndWhatIsAccepted(t *testing.T) {
	for _, test := range []struct {
		members string
		data    int64 // default 1000
		want    string
	}{
		{members: "disk", want: "deletes, disk of n1"},
		{members: "100", want: "deletes, memory of n1"},

		{members: "disk, ok", want: "deletes, disk of n1"},
		{members: "ok, 900", want: "deletes, memory of n2"},
		{members: "900, ok", want: "deletes, memory of n1"},
		{members: "500, ok", want: "deletes, memory of n1; only stores"},

		{members: "ok, ok, disk", want: "writes"},
		{members: "ok, ok, 100", want: "writes"},
		{members: "disk, ok, ok", want: "writes; pauses"},
		{members: "1000, 2000, ok", want: "writes; pauses"},
		{members: "1001, 2000, ok", want: "writes"},
		{members: "1000, 1050, ok", want: "writes"}, // the cluster is full a little later
		{members: "1000, 1000, 1000", want: "deletes, memory of n1"},
		{members: "disk, disk, disk", want: "deletes, disk of n1"},
		{members: "ok, disk, 100", want: "deletes, memory of n3"},

		// A second member gets short, dies or is in trouble.
		{members: "disk paused, disk, ok", want: "deletes, disk of n2; pauses"},
		{members: "disk, disk paused, ok", want: "deletes, disk of n1"},
		{members: "disk paused, down, ok", want: "deletes, disk of n1"},
		{members: "disk paused, troubled, ok", want: "deletes, disk of n1"},
		{members: "ok, down, disk paused", want: "deletes, disk of n3"},
		{members: "100 halted, down, ok", want: "deletes, memory of n1; only stores"},
		{members: "disk paused, 100 halted, 100 halted", want: "deletes, memory of n2"}, // only n1 can apply the deletes
		{members: "disk paused, down, spares", want: "deletes, disk of n1; pauses"},     // the leader reaches n2
		{members: "ok, ok, 100 down", want: "writes"},

		{members: "disk, 100, ok, ok, ok", want: "writes; pauses"},
		{members: "disk paused, disk paused, down, ok, ok", want: "deletes, disk of n1"},
		{members: "disk paused, disk, down, ok, ok", want: "deletes, disk of n2; pauses"},

		{members: "disk observer, ok", want: "writes; pauses"},
		{members: "100 observer, ok", want: "writes; pauses"},
		{members: "ok, disk observer, 100 observer", want: "writes"},
		{members: "disk, ok observer, ok observer", want: "deletes, disk of n1"},
	} {
		if got := outcome(gateOf(cmp.Or(test.data, 1000), test.members)); got != test.want {
			t.Errorf("%s: %s, want %s", test.members, got, test.want)
		}
	}
}

// A member that has paused for its memory continues a tenth below its capacity.
func TestPauseEndsBelowTheCapacity(t *testing.T) {
	g := gateOf(1000, "1000, ok, ok")
	for _, step := range []struct {
		data   int64
		pauses bool
	}{{900, true}, {899, false}, {999, false}, {1000, true}} {
		g.SetCondition("n2", Condition{Data: step.data})
		if g.SetCondition("n3", Condition{Data: step.data}); g.Pause().Memory != step.pauses {
			t.Errorf("%+v: %+v", step, g.Pause())
		}
	}
}

// One member of a majority applies the deletes, however much data there is. It first waits for a larger one.
func TestLargestMemberAlwaysApplies(t *testing.T) {
	for members, want := range map[string]int64{
		"100": math.MaxInt64, "100, 100, 50": math.MaxInt64, "100, 100, 900 down": math.MaxInt64, "100, 900 down, 900 down": 150,
	} {
		if got := gateOf(1000, members).Pause().StopAt; got != want {
			t.Errorf("%s: stops at %d, want %d", members, got, want)
		}
	}
}

func TestConditionIsParsed(t *testing.T) {
	for _, c := range []Condition{{}, {Report: Report{3, 1, 2}, Data: 7, DiskLow: true, Paused: true, Spare: true}, {Troubled: true, Halted: true}} {
		encoded := c.Append(nil)
		if got, rest, ok := ParseCondition(append(encoded, "n1"...)); !ok || got != c || string(rest) != "n1" {
			t.Errorf("%+v: %+v, %q, %v", c, got, rest, ok)
		}
		if got, _, ok := ParseCondition(encoded[:len(encoded)-1]); ok {
			t.Errorf("a part is taken for %+v", got)
		}
	}
}

// During an election no member tells the size of the data. A paused member does not take that for room.
func TestPauseOutlastsAnElection(t *testing.T) {
	g := gateOf(1000, "100 halted, ok, ok")
	g.SetDown("n2")
	if g.SetCondition("n3", Condition{}); !g.Pause().Memory {
		t.Errorf("%+v", g.Pause())
	}
}

// Two small members have stopped applying, and the disk of the large one fails. One of the small ones has to apply the
// deletes.
func TestLargeMemberWithAFailedDiskHaltsNoOther(t *testing.T) {
	small, large := Report{Limit: 400, Now: 100, Steady: 100}, Report{Limit: 4000, Now: 1000, Steady: 1000}
	g := &Gate{Self: "b"}
	g.SetMembers([]sdk.Member{{ID: "a"}, {ID: "b"}, {ID: "c"}})
	g.SetCondition("a", Condition{Report: large, Data: 130})
	g.SetCondition("b", Condition{Report: small, Paused: true, Halted: true})
	g.SetCondition("c", Condition{Report: small, Paused: true, Halted: true})
	if !g.Pause().Memory {
		t.Fatal("b applies entries beside a larger member")
	}
	if g.SetCondition("a", Condition{Report: large, Troubled: true, Broken: true}); g.Pause().Memory {
		t.Error("no member applies entries")
	}
}
