//go:build unix

package filesync

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"
)

// results returns a function that expects the results since its last call. It takes "VERSION ok", or "VERSION TEXT" for an
// error or an output that contains TEXT.
func (h *host) results() func(want ...string) {
	results := make(chan Result, 100)
	h.Result = func(r Result) { results <- r }
	return func(want ...string) {
		h.t.Helper()
		if len(results) != len(want) {
			h.t.Fatalf("got %d results, want %q", len(results), want)
		}
		for _, w := range want {
			r := <-results
			version, text, _ := strings.Cut(w, " ")
			if fmt.Sprint(r.Version) != version || (r.Err == nil) != (text == "ok") || len(r.Output) > maxOutput ||
				!utf8.ValidString(r.Output) || r.Err != nil && !strings.Contains(r.Err.Error()+r.Output, text) {
				h.t.Fatalf("got %+v, want %q", r, w)
			}
		}
	}
}

func TestEachVersionGetsItsResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		expect := h.results()
		h.once("a=1", "")
		h.once("", "does not exist")
		expect("1 ok", "2 does not exist")
		send := h.start()
		send(true, "a=1")
		pass(time.Hour)
		expect("3 ok")
		h.failing.Store(true)
		send(false, "a=2")
		send(false, "a=2") // changes no file, but the command is still due
		expect("4 no such unit", "5 reload failed")
		h.failing.Store(false)
		pass(firstPause)
		expect("5 ok")
		send(false, ".grove-watch=1")
		send(false, "a=3")
		send(false, "-.grove-watch")
		expect("6 are reserved", "7 /app/.grove-watch", "8 ok")
	})
}
