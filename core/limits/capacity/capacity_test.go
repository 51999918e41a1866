package capacity

import (
	"bytes"
	"testing"
	"time"
)

// The data grows and shrinks. Each level ends a little below where it begins.
func TestLevels(t *testing.T) {
	g := Gate{Self: "n1"}
	if g.SetData(1 << 40); g.Full() {
		t.Error("the gate is closed without a limit")
	}
	g.SetCondition("n1", Condition{Report: Report{Limit: 4000, Now: 1000, Steady: 1000}})
	for _, step := range []struct {
		data int64
		want Level
	}{{0, Enough}, {799, Enough}, {800, Low}, {999, Low}, {1000, Full}, {980, Full}, {979, Low}, {780, Low}, {779, Enough}} {
		g.SetData(step.data)
		if s := g.State(); s.Level != step.want || g.Full() != (step.want == Full) || (s.Warning() == "") != (step.want == Enough) {
			t.Errorf("%+v: %+v, full %v, warning %q", step, s, g.Full(), s.Warning())
		}
	}
}

func TestReportIsParsed(t *testing.T) {
	for _, r := range []Report{{}, {3, 1, 2}} {
		if got, rest, ok := Parse(append(r.Append(nil), "n1"...)); !ok || got != r || string(rest) != "n1" {
			t.Errorf("%v: %v, %q, %v", r, got, rest, ok)
		}
	}
	for _, b := range [][]byte{nil, Report{3, 1, 2}.Append(nil)[1:], Report{3, -1, 2}.Append(nil), Report{3, 1, 0}.Append(nil)} {
		if r, _, ok := Parse(b); ok {
			t.Errorf("%x is taken for %v", b, r)
		}
	}
}

// A full window lets a caller wait until its own records are applied, lost or old.
func TestWindow(t *testing.T) {
	for name, free := range map[string]func(*Window){
		"applied":      func(w *Window) { w.Leave(record(1), record(2)) },
		"lost":         (*Window).Clear,
		"old":          func(w *Window) { w.Expire(time.Now().Add(recordLife)) },
		"larger limit": func(w *Window) { w.Fit(2 << 30) },
	} {
		var w Window
		w.Fit(32 * 1500)
		if w.Enter(record(1)) != nil || w.Enter(record(2)) != nil || w.Enter([]byte("a delete")) != nil {
			t.Fatal("the window is full too early")
		}
		room := w.Enter(record(3))
		w.Leave(record(8), record(9)) // of other members
		if room == nil || isClosed(room) {
			t.Fatal("the window is not full")
		}
		if free(&w); !isClosed(room) || w.Enter(record(3)) != nil {
			t.Errorf("%s: the window is still full", name)
		}
	}
}

// Callers get their turns in order. The place of one that does not come back goes to the next.
func TestWindowIsFair(t *testing.T) {
	var w Window
	w.Fit(32 * 1000)
	w.Enter(record(1))
	second, third := w.Enter(record(2)), w.Enter(record(3))
	w.Leave(record(1))
	fourth := w.Enter(record(4))
	if !isClosed(second) || isClosed(third) || fourth == nil {
		t.Fatal("the second caller is not the next")
	}
	if w.Expire(time.Now().Add(placeLife)); !isClosed(third) || isClosed(fourth) || w.Enter(record(3)) != nil {
		t.Fatal("the third caller is not the next")
	}
	if w.Dismiss(); !isClosed(fourth) {
		t.Error("the fourth caller still waits")
	}
}

func record(b byte) []byte { return bytes.Repeat([]byte{b}, 1000) }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
