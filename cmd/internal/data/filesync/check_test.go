//go:build unix

package filesync

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// checker is a check that rejects the files if any of them contains "typo".
type checker struct {
	runs   atomic.Int32
	broken atomic.Bool // it fails for a local reason
}

func (h *host) addCheck() *checker {
	c := new(checker)
	h.Check = func(_ context.Context, output io.Writer) error {
		if c.runs.Add(1); !c.broken.Load() && !strings.Contains(h.files(), "typo") {
			return nil
		}
		if output != nil {
			fmt.Fprint(output, "line 1 is wrong")
		}
		return errors.New("rejected")
	}
	return c
}

func (h *host) wantMode(name string, want fs.FileMode) {
	h.t.Helper()
	info, err := os.Stat(h.dir + "/" + name)
	if h.must(err); info.Mode()&^fs.ModeDir != want {
		h.t.Fatalf("%s has the mode %v, want %v", name, info.Mode(), want)
	}
}

// The bad change replaces, deletes and adds files, swaps a file and a directory, and overwrites someone else's file.
const (
	goodNodes = "a=1 dir/x=1 file=1 gone/deep/y=1"
	goodFiles = "a=1 dir dir/x=1 file=1 gone gone/deep gone/deep/y=1 local=mine"
	badNodes  = "a=typo dir=2 file/z=2 local=2 new/deep/n=2"
)

func newGoodHost(t *testing.T) *host {
	h := newHost(t)
	h.addCheck()
	h.once(goodNodes, "")
	h.put("local", "mine")
	h.must(os.Chmod(h.dir+"/gone", 0o710|fs.ModeSticky))
	h.must(os.Chmod(h.dir+"/file", 0o400))
	return h
}

// wantGood expects the good files, and that the watcher owns the same files as before the bad change.
func (h *host) wantGood() {
	h.t.Helper()
	h.want(goodFiles, 1)
	h.wantMode("gone", 0o710|fs.ModeSticky)
	h.wantMode("file", 0o400)
	h.must(os.Mkdir(h.dir+"/new", 0o755))
	h.once(".", "")
	h.want("local=mine new", 2)
}

func TestRejectedChangeIsUndone(t *testing.T) {
	h := newGoodHost(t)
	h.once(badNodes, "the change is undone")
	h.wantGood()
}

func TestAcceptedChangeLeavesNoCopies(t *testing.T) {
	h := newGoodHost(t)
	h.once(strings.Replace(badNodes, "typo", "2", 1), "")
	if left, err := os.ReadDir(h.dir + "/.grove-watch/tmp"); len(left) > 0 || err != nil {
		t.Error(left, err)
	}
	h.once("", "does not exist")
	h.want("a=2 dir=2 file file/z=2 local=2 new new/deep new/deep/n=2", 2)
	h.once(".", "")
	h.want("", 3)
}

// startWithoutCluster starts a watcher that has no check and gets no update.
func (h *host) startWithoutCluster() {
	h.t.Helper()
	s, down := h.Sync, errors.New("the cluster is down")
	s.Check, s.Follow = nil, func(context.Context, func(Update) error) error { return down }
	if err := s.Once(h.t.Context()); err != down {
		h.t.Fatal(err)
	}
}

func TestStartUndoesAnInterruptedCheck(t *testing.T) {
	h := newGoodHost(t)
	check := h.Check
	h.Check = func(context.Context, io.Writer) error { panic("killed") }
	func() {
		defer func() { _ = recover() }()
		h.once(badNodes, "")
	}()
	h.want("a=typo dir=2 file file/z=2 local=2 new new/deep new/deep/n=2", 1)
	h.Check = check
	h.startWithoutCluster()
	h.wantGood()
}

// The watcher dies after each step of a write, and then after each step of undoing the whole write.
func TestStartUndoesAnInterruptedWriteOrUndo(t *testing.T) {
	for n, done := 0, false; !done; n++ {
		h := newGoodHost(t)
		w, err := newWriter(&h.Sync)
		h.must(err)
		w.apply(h.update(true, badNodes))
		d := w.dir
		wanted, err := w.entries()
		h.must(err)
		p, err := newPlan(d, wanted)
		h.must(errors.Join(err, d.stageAll(p), d.prepareUndo(p)))
		steps, part, left := p.steps(), *p, n
		take := func(most int) int {
			taken := min(left, most)
			left -= taken
			return taken
		}
		part.remove, part.create = p.remove[:take(len(p.remove))], p.create[:take(len(p.create))]
		h.must(d.commit(&part))
		for i := range take(len(steps)) {
			h.must(d.removeAdded(steps[len(steps)-1-i]))
		}
		for i := range take(len(steps)) {
			h.must(d.restore(steps[i], d.saved(i)))
		}
		w.close()
		h.startWithoutCluster()
		h.wantGood()
		done = left > 0
	}
}

func TestFirstFilesMustPassTheCheck(t *testing.T) {
	h := newHost(t)
	h.addCheck()
	h.once("d/a=typo", "undone")
	h.want("", 0)

	// A watcher without a check has left a bad file, and a command that is due.
	h.Check = nil
	h.failing.Store(true)
	h.once("a=typo", "reload failed")
	h.failing.Store(false)
	h.addCheck()
	h.once("a=typo", "nothing to undo")
	h.once("a=typo2", "undone")
	h.want("a=typo", 1)
	h.once("a=1", "")
	h.want("a=1", 2)
}

func TestRejectedChangeIsRarelyCheckedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		c, expect := h.addCheck(), h.results()
		send := h.start()
		send(true, "a=1")
		send(false, "a=typo")
		send(true, "a=typo") // a new session
		pass(firstRecheck - 1)
		expect("1 ok", "2 line 1 is wrong", "3 line 1 is wrong")
		if c.runs.Load() != 2 {
			t.Errorf("%d checks at once", c.runs.Load())
		}
		pass(time.Hour)
		if runs := c.runs.Load(); runs < 12 || runs > 20 {
			t.Errorf("%d checks in an hour", runs)
		}
		h.want("a=1", 1)
		send(false, "b=1") // does not get past the bad file
		send(false, "a=1 -b")
		h.want("a=1", 1)
		expect("4 rejected", "5 ok")

		c.broken.Store(true)
		send(false, "a=2")
		c.broken.Store(false)
		pass(firstRecheck)
		h.want("a=2", 2)
		expect("6 rejected", "6 ok")
	})
}

func TestDueCommandGetsTheLastGoodFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.addCheck()
		h.failing.Store(true)
		h.once("a=1", "reload failed")
		h.once("a=typo", "undone")
		h.want("a=1", 2)
		expect := h.results()
		h.start()(true, "a=typo")
		h.failing.Store(false)
		pass(time.Hour)
		h.want("a=1", 4)
		expect("3 rejected")
	})
}

// The check leaves a file in a new directory, which is in the way of the last good file.
func TestFailedUndoIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.addCheck()
		check := h.Check
		h.Check = func(ctx context.Context, output io.Writer) error {
			_ = os.WriteFile(h.dir+"/a/cache", nil, 0o600) // fails while a is a file
			return check(ctx, output)
		}
		h.failing.Store(true)
		send := h.start()
		send(true, "a=1 b=1")
		send(false, "a= a/x=typo b=2")
		h.failing.Store(false)
		pass(time.Hour)
		h.want("a a/cache= b=1", 1)
		h.must(os.Remove(h.dir + "/a/cache"))
		send(false, "a=1 -a/x")
		h.want("a=1 b=2", 2)
	})
}

func TestBurstCausesFewRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.Pause = 3 * time.Second
		expect := h.results()
		send := h.start()
		send(true, "a=0")
		pass(time.Hour)
		send(false, "a=1")
		h.want("a=1", 2)
		for i := 2; i <= 50; i++ {
			pass(140 * time.Millisecond)
			send(false, fmt.Sprint("a=", i))
		}
		pass(h.Pause)
		h.want("a=50", 5)
		expect("1 ok", "2 ok", "23 ok", "44 ok", "51 ok")

		// A command that fails gets no more runs.
		h.failing.Store(true)
		pass(time.Hour)
		for i := range 100 {
			send(false, fmt.Sprint("a=", i))
			pass(100 * time.Millisecond)
		}
		if runs := h.runs.Load() - 5; runs != 4 {
			t.Errorf("%d runs in 10 s", runs)
		}
	})
}
