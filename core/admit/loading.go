package admit

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/admit/native"
	"github.com/grove-coordination/grove/sdk"
)

// loading is a validator that is there once ready is closed, or an error that says why it is not.
type loading struct {
	cancel    context.CancelFunc // it is no longer wanted
	ready     chan struct{}
	validator sdk.Validator
	mentions  []mention // of hashes in the rule and its module
	err       error
}

// load finds or starts the loading of a rule's validator; one that failed is tried again. One at a time compiles for
// those who give the same slot. mu is held.
func (d *Door) load(rule *Rule, slot chan struct{}) *loading {
	key := rule.key()
	if l := d.loaded[key]; l != nil && !l.failed() {
		return l
	}
	if d.shut {
		return broken(errClosed)
	}
	ctx, cancel := context.WithCancel(context.Background())
	l := &loading{ready: make(chan struct{}), cancel: cancel}
	d.loaded[key] = l
	if rule.Module == "" { // it loads in a moment, and must not wait for a module
		slot = make(chan struct{}, 1)
	}
	d.compile.Go(func() {
		defer cancel()
		defer close(l.ready)
		select {
		case slot <- struct{}{}:
			defer func() { <-slot }()
		case <-ctx.Done():
		}
		if l.err = ctx.Err(); l.err == nil {
			var code []byte
			l.validator, code, l.err = d.build(ctx, rule)
			l.mentions = rule.findMentions(code)
		}
		if l.err != nil && ctx.Err() == nil {
			d.cfg.Logger.Error("validator does not load", "validator", rule.Name, "error", l.err)
		}
	})
	return l
}

var errClosed = errors.New("this server is stopping")

// broken is a loading that has failed.
func broken(err error) *loading {
	l := &loading{ready: make(chan struct{}), cancel: func() {}, err: err}
	close(l.ready)
	return l
}

// maxCandidates is how many validators are kept for rules that may or may not come into force.
const maxCandidates = 4

// candidate loads the validator of a rule that is being checked. Candidates give way to newer ones, and all of them
// when the rules of their scope change.
func (d *Door) candidate(rule *Rule) *loading {
	d.mu.Lock()
	defer d.mu.Unlock()
	key := rule.key()
	known := d.loaded[key] != nil
	l := d.load(rule, d.slotsOf(rule).forCandidates)
	if !known && !d.shut {
		d.candidates[rule.space] = append(d.candidates[rule.space], key)
	}
	if keys := d.candidates[rule.space]; len(keys) > maxCandidates {
		oldest := keys[0]
		d.candidates[rule.space] = keys[1:]
		d.release(d.loaded[oldest])
		delete(d.loaded, oldest)
	}
	return l
}

// native returns the keys that describe a validator without a module.
func (r *Rule) native() native.Rule {
	return native.Rule{
		Name: r.Name, Builtin: r.Builtin, Settings: r.settings(), Schema: r.Schema, Format: r.Format,
		Descriptors: r.Descriptors, MessageType: r.MessageType, Globs: r.globs, Excluded: r.excluded,
		CEL: r.CEL, Message: r.Message, Checks: r.checks(), Params: r.Params != "", Fuel: r.Fuel,
		Ratchet: r.Ratchet, Strict: r.Strict, Objects: r.isEdition2(), Count: r.isEdition2(),
	}
}

// build makes the validator of a rule, out of the rule itself or out of its module's nodes. It also returns the module.
func (d *Door) build(ctx context.Context, rule *Rule) (v sdk.Validator, code []byte, err error) {
	if rule.Module == "" && rule.Defaults {
		v, err = native.LoadWithDefaults(rule.native())
		return v, nil, err
	}
	if rule.Module == "" {
		v, err = native.Load(rule.native())
		return v, nil, err
	}
	if d.cfg.Engine == nil {
		return nil, nil, errors.New("this server runs no validators")
	}
	code, err = readModule(d.cfg.Nodes, rule.modulePath(), rule.Module)
	if err != nil {
		return nil, nil, err
	}
	module := sdk.Module{Name: rule.Name, Code: code, Settings: rule.settings(), Fuel: rule.Fuel, Memory: rule.Memory}
	if rule.space != "" {
		module.Memory, module.ReadFuel = cmp.Or(rule.Memory, maxSpaceMemory), maxSpaceReadFuel
	}
	if engine, ok := d.cfg.Engine.(sharingEngine); ok {
		v, err = engine.LoadInGroup(ctx, module, rule.instanceGroup())
	} else {
		v, err = d.cfg.Engine.Load(ctx, module)
	}
	return v, code, err
}

// sharingEngine is an engine in which the equal modules of a group share their instances.
type sharingEngine interface {
	LoadInGroup(ctx context.Context, module sdk.Module, group string) (sdk.Validator, error)
}

// discard closes the validators that no rule in force uses any more. mu is held.
func (d *Door) discard(keep map[string]*loading) {
	old := d.loaded
	d.loaded = keep
	for key, l := range old {
		if keep[key] != l {
			d.release(l)
		}
	}
}

// release gives up a loading, and frees its validator once calls under way have ended.
func (d *Door) release(l *loading) {
	l.cancel()
	d.compile.Go(func() {
		<-l.ready
		if closer, ok := l.validator.(io.Closer); ok {
			_ = closer.Close() // frees memory; there is nothing to do about a failure
		}
	})
}

// done reports whether there is a validator, or an error that says why not.
func (l *loading) done() bool {
	select {
	case <-l.ready:
		return true
	default:
		return false
	}
}

func (l *loading) failed() bool { return l.done() && l.err != nil }

// Unready returns the first of the named rules in force whose validator is not loaded, or "". The error says why it cannot
// be loaded, and is nil while it compiles.
func (d *Door) Unready(names []string) (rule string, err error) {
	for _, r := range d.rules.Load().rules {
		switch {
		case !slices.Contains(names, r.Name):
		case !r.done():
			return r.Name, nil
		case r.err != nil:
			return r.Name, r.err
		}
	}
	return "", nil
}

var errNotYet = errors.New("the validator is not compiled on this server yet: try again")

// await waits until the validator is there, for so long at most.
func (l *loading) await(ctx context.Context, patience time.Duration) error {
	select {
	case <-l.ready:
		return l.err
	default:
	}
	timer := time.NewTimer(patience)
	defer timer.Stop()
	select {
	case <-l.ready:
		return l.err
	case <-timer.C:
		return errNotYet
	case <-ctx.Done():
		return ctx.Err()
	}
}
