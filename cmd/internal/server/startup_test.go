package server

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/grove-coordination/grove/plugins"
)

func TestFirstStartOfAFrontend(t *testing.T) {
	type phase struct {
		state    string
		restarts int
		lasts    time.Duration
	}
	const started, running, starting, waiting = "<nil>", plugins.Running, plugins.Starting, plugins.Waiting
	const never, second = "the frontend lines has never started: cause", time.Second
	lines, embedded := plugins.Spec{Name: "lines"}, plugins.Spec{Name: "nats", Settings: []byte(`{"url": ""}`)}
	external := plugins.Spec{Name: "more", Args: []string{"frontend", "nats"}, Settings: []byte(`{"url": "nats://a"}`)}
	for name, test := range map[string]struct {
		spec plugins.Spec
		life []phase
		want string
	}{
		"crashes later":         {lines, []phase{{running, 0, 2 * second}, {plugins.CrashLoop, 9, time.Minute}}, started},
		"starts late":           {lines, []phase{{waiting, 0, time.Minute}, {running, 1, 2 * second}}, started},
		"always crashes early":  {lines, []phase{{running, 0, second}, {waiting, 0, second}, {running, 1, second}}, never},
		"never serves":          {lines, []phase{{starting, 0, time.Minute}}, never},
		"NATS loads":            {embedded, []phase{{starting, 0, 29 * second}}, "the frontend nats is starting"},
		"NATS awaits members":   {embedded, []phase{{starting, 0, 30 * second}}, started},
		"NATS exits":            {embedded, []phase{{waiting, 0, time.Minute}}, "the frontend nats has never started: cause"},
		"external NATS is down": {external, []phase{{starting, 0, 2 * second}}, started},
	} {
		s := newStartup([]plugins.Spec{test.spec}, slog.New(slog.DiscardHandler))
		for _, p := range test.life {
			for range p.lasts / startupStep {
				s.observe([]plugins.State{{Name: test.spec.Name, State: p.state, Restarts: p.restarts, LastError: "cause\nstack"}})
			}
		}
		if got := fmt.Sprint(s.check(true)); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
		if got := fmt.Sprint(s.check(false)); got == never {
			t.Errorf("%s: every client sees the frontend's message", name)
		}
		s.observe([]plugins.State{{Name: "added", State: waiting}})
		if err := s.check(true); err != nil {
			t.Errorf("%s: after a reload has replaced the frontend: %v", name, err)
		}
	}
}
