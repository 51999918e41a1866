package plugins

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
)

// ErrUnknown is returned by Restart for a name that no plugin has.
var ErrUnknown = errors.New("no frontend has this name")

// ErrInForce is in the error of a Reload that has made all its changes, but has found a fault of a plugin that it did not
// touch.
var ErrInForce = errors.New("the configuration is in force")

// ErrNotStarted is in the error of a Restart or a Reload that has failed after the trial, when the old plugins had stopped.
var ErrNotStarted = errors.New("has not started")

var (
	errBusy     = errors.New("another restart or reload is under way")
	errStopping = errors.New("the server is starting or stopping")
)

// checker is a frontend whose program can be checked while another process of it runs.
type checker interface {
	CheckFile() error
	CheckSettings(ctx context.Context) error
}

// programHolder is a frontend that can start its program again after another file has replaced it.
type programHolder interface {
	KeepProgram()
	RejectProgram()
	ReleaseProgram()
}

// Restart stops a plugin and starts it again with the same spec. It returns nil when the plugin serves. Like Reload, it
// tries the program before it stops the plugin, and starts the old program again if the new program fails later.
func (s *Supervisor) Restart(name string) error {
	if err := s.beginChange(); err != nil {
		return err
	}
	defer s.changing.Unlock()
	p := find(s.plugins, name)
	if p == nil {
		return ErrUnknown
	}
	p.log.Info("an operator restarts a plugin", "plugin", name)
	only := []*supervised{p}
	if p.spec.Builtin != nil { // it has no other program to try or to return to
		return s.replace(s.plugins, only, only)
	}
	return s.change(s.plugins, only, only)
}

// Reconfigure gives a plugin new settings without restarting it; see plugin.Client.Reconfigure for the plugins that can take
// them. Reload still compares specs with the one that the plugin was started with.
func (s *Supervisor) Reconfigure(ctx context.Context, name string, settings []byte) error {
	p := find(s.list(), name)
	if p == nil {
		return ErrUnknown
	}
	program, ok := p.frontend.(interface {
		Reconfigure(ctx context.Context, settings []byte) error
	})
	if !ok {
		return errors.ErrUnsupported
	}
	if err := program.Reconfigure(ctx, settings); err != nil {
		return p.secrets.hideError(err)
	}
	return nil
}

// Changes names the plugins that a reload has started, restarted and stopped.
type Changes struct{ Added, Changed, Removed []string }

// Reload makes specs the list of plugins, and does not touch a plugin whose spec is the same. It returns nil when all new
// and changed plugins serve. After an error of one of them the old list is in force: Reload tries the new programs and
// their settings before it stops anything, and starts the old plugins again if a new one fails later.
func (s *Supervisor) Reload(specs []Spec) (Changes, error) {
	next, err := s.prepare(specs)
	if err != nil {
		return Changes{}, err
	}
	return s.reload(next)
}

func (s *Supervisor) reload(next []*supervised) (Changes, error) {
	if err := s.beginChange(); err != nil {
		return Changes{}, err
	}
	defer s.changing.Unlock()
	old := s.plugins
	for i, p := range next {
		if same := find(old, p.spec.Name); same != nil && same.spec.same(p.spec) {
			next[i] = same
		}
	}
	coming := without(next, old)
	if err := s.change(next, without(old, next), coming); err != nil {
		return Changes{}, err
	}
	changes := compare(old, next)
	s.log.Info("the plugins were reloaded", "room", "plugins", "added", changes.Added, "changed", changes.Changed, "removed", changes.Removed)
	return changes, checkUnchanged(without(next, coming))
}

// change is replace with a trial before it, and a rollback after a failure. The caller holds s.changing.
func (s *Supervisor) change(next, leaving, coming []*supervised) error {
	for _, p := range coming {
		if err := cmp.Or(check(s.life, p), checkAddress(p.spec.Listen, leaving)); err != nil {
			return fmt.Errorf("%s: %w; nothing was changed", p.spec.Name, p.secrets.hideError(err))
		}
	}
	old := s.plugins
	forProgramHolders(leaving, programHolder.KeepProgram)
	err := s.replace(next, leaving, coming)
	if err == nil {
		forProgramHolders(leaving, programHolder.ReleaseProgram)
		return nil
	}
	s.log.Warn("a restart or a reload has failed, and the old plugins start again", "room", "plugins", "error", err)
	forProgramHolders(leaving, programHolder.RejectProgram)
	if again := s.replace(old, coming, leaving); again != nil {
		return fmt.Errorf("%w; the old configuration is in force, but fails too: %w", err, again)
	}
	return fmt.Errorf("%w; the old frontends run again", err)
}

// checkUnchanged returns an error if a plugin that a reload has not touched is in a crash loop, or could not start again.
func checkUnchanged(plugins []*supervised) error {
	for _, p := range plugins {
		if program, ok := p.frontend.(checker); ok && p.spec.SHA256 != "" {
			if err := program.CheckFile(); err != nil {
				return fmt.Errorf("%w, but %s could not start again: %w", ErrInForce, p.spec.Name, err)
			}
		}
		if state := p.state(); state.State == CrashLoop {
			return fmt.Errorf("%w, but %s is in a crash loop: %s", ErrInForce, p.spec.Name, state.LastError)
		}
	}
	return nil
}

// beginChange locks s.changing, unless it returns an error.
func (s *Supervisor) beginChange() error {
	if !s.changing.TryLock() {
		return errBusy
	}
	if s.life == nil || s.life.Err() != nil {
		s.changing.Unlock()
		return errStopping
	}
	return nil
}

// check tries the program and the settings of a plugin in a separate process, which does not serve.
func check(ctx context.Context, p *supervised) error {
	program, ok := p.frontend.(checker)
	if !ok {
		return nil
	}
	if err := program.CheckFile(); err != nil {
		return err
	}
	err := program.CheckSettings(ctx)
	if err != nil && isInconclusive(err) {
		return nil // the old process may hold the port or the lock, so only a real start can tell
	}
	return err
}

// isInconclusive reports whether an old process may have caused the failure of a trial. The plugin's client knows the locks
// and ports of its own process. Only the text can tell of a script's PID file, or of a conflict in a reload.
func isInconclusive(err error) bool {
	var marked interface{ Inconclusive() }
	text := strings.ToLower(err.Error())
	return errors.As(err, &marked) || strings.Contains(text, "address already in use") || strings.Contains(text, "already running")
}

// replace makes next the list. It stops the leaving plugins, starts the coming plugins, and waits until they serve.
func (s *Supervisor) replace(next, leaving, coming []*supervised) error {
	haltAll(leaving)
	passPorts(leaving, coming)
	for _, p := range coming {
		if old := find(leaving, p.spec.Name); old != nil {
			p.continueCount(old)
		}
		p.start(s.life, s.host)
	}
	s.setPlugins(next)
	return awaitAll(s.life, coming)
}

func forProgramHolders(plugins []*supervised, do func(programHolder)) {
	for _, p := range plugins {
		if k, ok := p.frontend.(programHolder); ok {
			do(k)
		}
	}
}

func haltAll(plugins []*supervised) {
	var halting sync.WaitGroup
	for _, p := range plugins {
		halting.Go(p.halt)
	}
	halting.Wait()
}

// awaitAll waits for all plugins at once, and returns the error of the first in the list that does not serve.
func awaitAll(ctx context.Context, plugins []*supervised) error {
	errs := make([]error, len(plugins))
	var waiting sync.WaitGroup
	for i, p := range plugins {
		waiting.Go(func() { errs[i] = p.await(ctx) })
	}
	waiting.Wait()
	for i, err := range errs {
		if err != nil {
			return fmt.Errorf("%s %w: %w", plugins[i].spec.Name, ErrNotStarted, err)
		}
	}
	return nil
}

func compare(old, next []*supervised) (c Changes) {
	for _, p := range without(next, old) {
		if find(old, p.spec.Name) == nil {
			c.Added = append(c.Added, p.spec.Name)
		} else {
			c.Changed = append(c.Changed, p.spec.Name)
		}
	}
	for _, p := range old {
		if find(next, p.spec.Name) == nil {
			c.Removed = append(c.Removed, p.spec.Name)
		}
	}
	return c
}

// find returns the plugin with a name, or nil.
func find(plugins []*supervised, name string) *supervised {
	if i := slices.IndexFunc(plugins, func(p *supervised) bool { return p.spec.Name == name }); i >= 0 {
		return plugins[i]
	}
	return nil
}

// without returns the plugins that are not among the others.
func without(plugins, others []*supervised) []*supervised {
	return slices.DeleteFunc(slices.Clone(plugins), func(p *supervised) bool { return slices.Contains(others, p) })
}
