package plugins

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/sdk"
)

// Supervisor runs the plugins of a node. It is run once.
type Supervisor struct {
	log     *slog.Logger  // of the plugins, which say themselves what room they speak from
	started chan struct{} // see Started

	changing sync.Mutex      // guards life and host, and is held while plugins are started or stopped
	life     context.Context // of Run; nil before it
	host     sdk.Host

	mu      sync.Mutex // guards plugins, which changes only while changing is held too
	plugins []*supervised
}

// New returns a supervisor that has nothing to do yet. Its metrics are registered with metrics, unless that is nil;
// a registry takes those of one supervisor.
func New(log *slog.Logger, metrics prometheus.Registerer) *Supervisor {
	s := &Supervisor{log: log, started: make(chan struct{})}
	if metrics != nil {
		metrics.MustRegister(s, ownMetrics{s})
	}
	return s
}

// Run starts the plugins and keeps them running until ctx ends; when it returns none of them is left. It returns an
// error, and starts nothing, when a spec is at fault.
func (s *Supervisor) Run(ctx context.Context, host sdk.Host, specs []Spec) error {
	plugins, err := s.prepare(specs)
	if err != nil {
		return err
	}
	s.run(ctx, host, plugins)
	return nil
}

// Started returns a channel that is closed when Run has begun to start the plugins, and accepts changes.
func (s *Supervisor) Started() <-chan struct{} { return s.started }

// Specs returns the specs of the current plugins.
func (s *Supervisor) Specs() (specs []Spec) {
	for _, p := range s.list() {
		specs = append(specs, p.spec)
	}
	return specs
}

// Check returns the error that Run would return for specs. It starts nothing.
func Check(specs []Spec) error {
	_, err := (&Supervisor{log: slog.New(slog.DiscardHandler)}).prepare(specs)
	return err
}

// prepare checks all specs before anything is started.
func (s *Supervisor) prepare(specs []Spec) ([]*supervised, error) {
	var plugins []*supervised
	for _, spec := range specs {
		p := &supervised{spec: spec, secrets: newSecrets(spec.Env), log: s.log.With("room", "plugins")}
		frontend, err := spec.frontend(p.secrets.logger(s.log), &p.port)
		switch {
		case spec.Name == "":
			err = errors.New("name: must be set")
		case find(plugins, spec.Name) != nil:
			err = errors.New("name: another frontend has the same name")
		}
		if err != nil {
			return nil, fmt.Errorf("frontend %q: %w", spec.Name, err)
		}
		p.frontend = frontend
		plugins = append(plugins, p)
	}
	return plugins, nil
}

func (s *Supervisor) run(ctx context.Context, host sdk.Host, plugins []*supervised) {
	s.changing.Lock()
	s.life, s.host = ctx, host
	for _, p := range plugins {
		p.start(ctx, host)
	}
	s.setPlugins(plugins)
	s.changing.Unlock()
	close(s.started)

	<-ctx.Done()
	s.changing.Lock()
	defer s.changing.Unlock()
	haltAll(s.plugins)
	passPorts(s.plugins, nil)
	forProgramHolders(s.plugins, programHolder.ReleaseProgram)
}

// list returns the current plugins. The list must not be changed.
func (s *Supervisor) list() []*supervised {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.plugins
}

// setPlugins replaces the list. The caller holds s.changing.
func (s *Supervisor) setPlugins(plugins []*supervised) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.plugins = plugins
}
