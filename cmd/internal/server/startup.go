package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
)

// These times pass only while the member serves, because most frontends wait for it.
const (
	startupStep = 100 * time.Millisecond
	// startupTrial is how long a frontend must serve. A frontend without sdk.Readier seems to serve before it opens its port.
	startupTrial = 2 * time.Second
	// startupPatience is how long a frontend may take before the log names it, and how long the embedded NATS server may wait
	// for the other members before it counts as started.
	startupPatience = 30 * time.Second
)

// startup tracks the frontends that have not started since the server did. It forgets a frontend that has started, and
// ignores those that a reload adds, so no later fault makes the member unready.
type startup struct {
	log *slog.Logger

	mu      sync.Mutex // guards pending and its items
	pending []*pendingFrontend
}

type pendingFrontend struct {
	state   plugins.State
	maxWait time.Duration // see maxWaitOf
	waited  time.Duration // in all runs
	alive   time.Duration // in this run
	served  time.Duration // in this run
	cause   string        // empty until the frontend has failed or is late
}

func newStartup(specs []plugins.Spec, log *slog.Logger) *startup {
	s := &startup{log: log}
	for _, spec := range specs {
		s.pending = append(s.pending, &pendingFrontend{state: plugins.State{Name: spec.Name}, maxWait: maxWaitOf(spec)})
	}
	return s
}

// maxWaitOf returns the time after which a frontend that runs and does not serve counts as started, or 0 for never. A NATS
// frontend exits if it cannot start. Otherwise it waits for external servers, or for members that a rollout reaches later.
func maxWaitOf(spec plugins.Spec) time.Duration {
	if entry := (config.Frontend{Args: spec.Args}); spec.Name != natsName && entry.GroveProtocol() != natsName {
		return 0
	}
	var settings struct {
		URL string `json:"url"`
	}
	if json.Unmarshal(spec.Settings, &settings) == nil && settings.URL != "" {
		return startupTrial
	}
	return startupPatience
}

// watch returns the task that observes the frontends until all have started.
func (s *startup) watch(supervisor *plugins.Supervisor, host sdk.Host) task {
	return func(ctx context.Context) error {
		select {
		case <-ctx.Done():
		case <-supervisor.Started():
		}
		tick := time.NewTicker(startupStep)
		defer tick.Stop()
		for s.check(false) != nil {
			select {
			case <-ctx.Done():
				return nil
			case <-tick.C:
			}
			if status, err := host.Status(ctx); err == nil && status.Serving {
				s.observe(supervisor.Status())
			}
		}
		return nil
	}
}

// observe records the states of the frontends after another startupStep.
func (s *startup) observe(states []plugins.State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending = slices.DeleteFunc(s.pending, func(f *pendingFrontend) bool {
		i := slices.IndexFunc(states, func(state plugins.State) bool { return state.Name == f.state.Name })
		if i < 0 { // a reload has removed it
			return true
		}
		logged := f.cause != ""
		started := f.advance(states[i])
		switch {
		case started && logged:
			s.log.Info("the frontend has now started", "plugin", f.state.Name)
		case !started && !logged && f.cause != "":
			s.log.Warn("a frontend has never started, so /readyz?frontends fails", "plugin", f.state.Name, "error", f.cause)
		}
		return started
	})
}

// advance records a state, and reports whether the frontend has started.
func (f *pendingFrontend) advance(now plugins.State) bool {
	runs := now.State == plugins.Running || now.State == plugins.Starting
	if now.Restarts != f.state.Restarts {
		f.alive, f.served = 0, 0
	}
	f.state = now
	f.waited += startupStep
	if runs {
		f.alive += startupStep
	}
	if now.State == plugins.Running {
		f.served += startupStep
	}
	if !runs || f.waited >= startupPatience && f.alive >= startupTrial { // the first state of a run would hide the last error
		f.cause, _, _ = strings.Cut(now.LastError, "\n")
	}
	return f.served >= startupTrial || f.maxWait > 0 && f.alive >= f.maxWait
}

// check returns an error that names a frontend that has not started, or nil. It prefers a frontend that has failed.
func (s *startup) check(withCause bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.pending) == 0 {
		return nil
	}
	i := slices.IndexFunc(s.pending, func(f *pendingFrontend) bool { return f.cause != "" })
	if i < 0 {
		return errors.New("the frontend " + s.pending[0].state.Name + " is starting")
	}
	cause := "the member's log has the cause"
	if withCause {
		cause = s.pending[i].cause
	}
	return fmt.Errorf("the frontend %s has never started: %s", s.pending[i].state.Name, cause)
}
