package backup

import (
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func newFollows(t *testing.T) *Follows {
	return NewFollows(LastConfig{Dir: t.TempDir(), Members: func() []string { return nil }, Logger: slog.New(slog.DiscardHandler)})
}

func TestOnlyAConfirmationIsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, joined := newFollows(t), newFollows(t)
		expect := func(err error, want string) {
			t.Helper()
			answer, _ := old.Answer(t.Context(), encodeFollows(joined.snapshot()))
			joined.learn(answer)
			for _, f := range []*Follows{old, joined} {
				got := ""
				f.Each(func(name string, at time.Time, ok bool) { got += fmt.Sprintf("%s %v %v;", name, time.Since(at), ok) })
				if err != nil || got != want {
					t.Fatalf("%q (%v), want %q", got, err, want)
				}
			}
		}
		old.Begin("a")
		err := old.Confirm("b", time.Minute)
		time.Sleep(time.Minute)
		for _, f := range []*Follows{old, joined} { // both jobs restart, also at a member that knows nothing
			f.Begin("a")
			f.Begin("b")
		}
		expect(err, "a 1m0s false;b 2m0s true;")
		expect(joined.Confirm("a", 0), "a 0s true;b 2m0s true;")
		expect(joined.Forget(t.Context(), "a"), "b 2m0s true;")
		old.Begin("a")
		expect(nil, "a 0s false;b 2m0s true;")
	})
}

func TestFollowsAreBounded(t *testing.T) {
	f := newFollows(t)
	if f.Confirm("a; b", 0) == nil {
		t.Error("an invalid name is accepted")
	}
	for i := range 2 * maxForgotten {
		f.merge(map[string]progress{fmt.Sprint("old", i): {Version: 1, State: forgotten}})
		f.Begin(fmt.Sprint(i))
	}
	if f.Confirm("0", 0) != nil || f.Confirm("new", 0) == nil || len(f.records) != maxFollows+maxForgotten {
		t.Errorf("the limits do not hold: %d records", len(f.records))
	}
}

func TestFollowsNoticeEveryChangedBit(t *testing.T) {
	records := map[string]progress{"a": {Version: 1, State: confirmed, At: 5}}
	for bit := range 8 * len(encodeFollows(records)) {
		text := encodeFollows(records)
		text[bit/8] ^= 1 << (bit % 8)
		if _, err := decodeFollows(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
