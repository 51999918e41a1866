package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/recipes"
)

func positive(n int) error {
	if n <= 0 {
		return errors.New("must be positive")
	}
	return nil
}

func TestSettingsKeepTheLastGoodValue(t *testing.T) {
	live(t, func(t *testing.T, s *clienttest.Server) {
		file := filepath.Join(t.TempDir(), "settings.json")
		publisher := recipes.Publisher{Client: open(t, s, "a"), Path: "/config"}
		settings := got(recipes.OpenSettings(file, "host-1"))(t)
		rate := recipes.NewSetting(settings, "rate", 10, positive)
		ctx, cancel := context.WithCancel(t.Context())
		followed := make(chan error, 1)
		c := open(t, s, "b")
		go func() { followed <- settings.Follow(ctx, c, "/config") }()
		for _, step := range []struct {
			value   any
			want    int
			refused bool
		}{{20, 20, false}, {-1, 20, true}, {"fast", 20, true}, {30, 30, false}} {
			must(t, publisher.Set(t.Context(), "rate", step.value))
			wait(time.Second)
			if rate.Get() != step.want || (rate.Refused() != nil) != step.refused {
				t.Errorf("after %v the rate is %d, refused: %v", step.value, rate.Get(), rate.Refused())
			}
		}
		cancel()
		if err := <-followed; !errors.Is(err, context.Canceled) {
			t.Errorf("Follow returns %v", err)
		}
		again := got(recipes.OpenSettings(file, "host-1"))(t) // without a server
		if n := recipes.NewSetting(again, "rate", 10, positive).Get(); n != 30 {
			t.Errorf("the file says %d", n)
		}
		must(t, os.WriteFile(file, []byte("{"), 0o600))
		if _, err := recipes.OpenSettings(file, ""); err == nil {
			t.Error("a damaged file gives no error")
		}
	})
}

func TestStagedRollOut(t *testing.T) {
	live(t, func(t *testing.T, s *clienttest.Server) {
		publisher := recipes.Publisher{Client: open(t, s, "a"), Path: "/config"}
		ctx, cancel := context.WithCancel(t.Context())
		var all []*recipes.Setting[string]
		followed := make(chan error)
		c := open(t, s, "b")
		const programs = 200
		for i := range programs {
			settings := got(recipes.OpenSettings("", fmt.Sprint("host-", i)))(t)
			all = append(all, recipes.NewSetting(settings, "model", "", nil))
			go func() { followed <- settings.Follow(ctx, c, "/config") }()
		}
		var before map[int]bool
		check := func(least, most int) {
			t.Helper()
			wait(time.Second)
			now := map[int]bool{}
			for i, v := range all {
				if v.Get() == "new" {
					now[i] = true
				} else if v.Get() != "old" {
					t.Errorf("a program has %q", v.Get())
				}
			}
			if len(now) < least || len(now) > most {
				t.Errorf("%d of %d programs have the new value", len(now), programs)
			}
			for i := range before {
				if !now[i] && least > 0 {
					t.Errorf("program %d has the old value again", i)
				}
			}
			before = now
		}
		must(t, publisher.Set(t.Context(), "model", "old"))
		check(0, 0)
		must(t, publisher.Stage(t.Context(), "model", "new", 20))
		check(20, 60)
		must(t, publisher.Stage(t.Context(), "model", "new", 50))
		check(70, 130)
		must(t, publisher.Withdraw(t.Context(), "model"))
		check(0, 0)
		must(t, publisher.Stage(t.Context(), "model", "new", 10))
		must(t, publisher.Promote(t.Context(), "model"))
		check(programs, programs)
		cancel()
		for range programs {
			if err := <-followed; !errors.Is(err, context.Canceled) {
				t.Errorf("Follow returns %v", err)
			}
		}
	})
}

// A staged value lasts only while the tree has it, in the running program and in its file.
func TestSettingsFollowTheTree(t *testing.T) {
	live(t, func(t *testing.T, s *clienttest.Server) {
		ctx, c, file := t.Context(), open(t, s, "a"), filepath.Join(t.TempDir(), "settings.json")
		publisher := recipes.Publisher{Client: c, Path: "/config"}
		must(t, publisher.Stage(ctx, "rate", 20, 100))
		settings := got(recipes.OpenSettings(file, "host"))(t)
		begin(func() error { return settings.Follow(ctx, c, "/config") })
		rate := recipes.NewSetting(settings, "rate", 10, positive) // after Follow has read the tree
		gives := func(err error, want int, refused bool) {
			t.Helper()
			must(t, err)
			wait(time.Second)
			saved := recipes.NewSetting(got(recipes.OpenSettings(file, "host"))(t), "rate", 10, positive)
			if rate.Get() != want || saved.Get() != want || (rate.Refused() != nil) != refused {
				t.Errorf("the rate is %d, and %d in the file, want %d; refused: %v", rate.Get(), saved.Get(), want, rate.Refused())
			}
		}
		gives(nil, 20, false)
		gives(publisher.Stage(ctx, "rate", 20, 0), 10, false)
		gives(publisher.Stage(ctx, "rate", 20, 100), 20, false)
		gives(publisher.Stage(ctx, "rate", -1, 100), 20, true)
		gives(publisher.Withdraw(ctx, "rate"), 10, false)
		gives(publisher.Stage(ctx, "rate", -1, 100), 10, true)
		gives(publisher.Set(ctx, "rate", 30), 30, true)
		gives(publisher.Stage(ctx, "rate", 40, 100), 40, false)
		gives(publisher.Set(ctx, "rate", -1), 40, false)
		gives(publisher.Withdraw(ctx, "rate"), 30, true)
		gives(c.Delete(ctx, "/config/rate", sdk.AnyVersion), 30, false)
	})
}
