package wasm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/abi"
)

var (
	_ sdk.Validator = (*Validator)(nil)
	_ io.Closer     = (*Validator)(nil)
)

// Validator judges writes with one module. It is made by [Engine.Load].
type Validator struct {
	name     string
	settings []byte
	limits   limits
	symbols  symbols
	runtime  wazero.Runtime
	compiled wazero.CompiledModule
	release  func() error // of the module
	lines    *lines
	held     held
	parents  atomic.Bool // see SeesParents
	declared atomic.Pointer[sdk.Declaration]

	pool    *pool
	key     groupKey
	group   *group        // set by pool.add
	places  chan struct{} // has a token for each running call, and room for as many as instances are allowed
	closing chan struct{} // closed by Close
	close   func() error  // what Close does, once
}

func newValidator(e *Engine, env *environment, release func() error, module *sdk.Module, limits limits) *Validator {
	v := &Validator{
		name:     module.Name,
		settings: module.Settings,
		limits:   limits,
		symbols:  symbolsOf(module.Code),
		runtime:  env,
		compiled: env.compiled,
		release:  release,
		lines:    newLines(e.config.Logger, module.Name),
		pool:     &e.pool,
		places:   make(chan struct{}, e.config.Instances),
		closing:  make(chan struct{}),
	}
	v.close = sync.OnceValue(v.shut)
	return v
}

// Name is the name of the rule.
func (v *Validator) Name() string { return v.name }

// Imports reports whether the module imports the function of [abi.ModuleGrove] with this name.
func (v *Validator) Imports(name string) bool {
	return slices.ContainsFunc(v.compiled.ImportedFunctions(), func(f api.FunctionDefinition) bool {
		module, function, _ := f.Import()
		return module == abi.ModuleGrove && function == name
	})
}

// NeedsSettings reports whether the module exports [abi.ExportNeedsSettings].
func (v *Validator) NeedsSettings() bool {
	return v.compiled.ExportedFunctions()[abi.ExportNeedsSettings] != nil
}

// SeesParents reports whether the module has asked for parents with [abi.ExportSeesParents].
func (v *Validator) SeesParents() bool { return v.parents.Load() }

// Validate judges the write: nil admits it, a *sdk.Rejection refuses it, and a *Fault says that the module failed.
// It waits for an instance and its memory until ctx ends; a call under way is ended by its fuel alone.
func (v *Validator) Validate(ctx context.Context, write sdk.Write) error {
	_, err := v.Measure(ctx, write)
	return err
}

// Measure is Validate that also tells what the call has used.
func (v *Validator) Measure(ctx context.Context, write sdk.Write) (fuel uint64, err error) {
	in, err := v.take(ctx)
	if err != nil {
		return 0, &Fault{Validator: v.name, Err: err}
	}
	rejection, err := in.judge(&write, &v.limits)
	if in.calls > 1 && (errors.Is(err, ErrFuel) || errors.Is(err, ErrTrap)) {
		// The garbage of earlier calls may have taken the fuel or the memory. A new instance always behaves the same.
		in.output.flush()
		v.drop(in)
		if in, err = v.open(in.linear.claim); err != nil {
			return 0, &Fault{Validator: v.name, Err: fmt.Errorf("%w: %w", ErrStart, err)}
		}
		rejection, err = in.judge(&write, &v.limits)
	}
	fuel = in.used(in.budget)
	in.tellUse(write.Listener)
	if err != nil {
		fault := &Fault{Validator: v.name, Err: err, trace: in.trace(v.symbols)}
		if errors.Is(err, ErrTrap) && in.output.call.panicked() {
			fault.Err = fmt.Errorf("%w, after a panic", err)
		}
		if errors.Is(err, ErrTrap) && write.Tree == nil && v.mayHaveRead(&in.output.call) {
			fault.trace = strings.TrimPrefix(fault.trace+"\n"+adviceToRead, "\n")
		}
		if errors.Is(err, ErrTrap) && in.lacksMemory() {
			fault.Err = fmt.Errorf("%w, perhaps for lack of memory", fault.Err)
		}
		v.give(in, true)
		return fuel, fault
	}
	in.output.handOver(ctx)
	v.give(in, false)
	if rejection != nil {
		return fuel, rejection
	}
	return fuel, nil
}

// take waits for a place, and then for an idle instance or the memory for a new one.
func (v *Validator) take(ctx context.Context) (*instance, error) {
	if err := v.takePlace(ctx); err != nil {
		return nil, err
	}
	c, err := v.pool.take(ctx, v)
	if err != nil {
		<-v.places
		return nil, err
	}
	if in := c.instance; in != nil {
		c.instance = nil
		if in.user != v {
			in.user.held.remove(in)
			in.serve(v)
			v.held.add(in)
		}
		return in, nil
	}
	in, err := v.open(c)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrStart, err)
	}
	return in, nil
}

func (v *Validator) takePlace(ctx context.Context) error {
	select {
	case v.places <- struct{}{}:
		return nil
	default:
	}
	select {
	case v.places <- struct{}{}:
		return nil
	case <-v.closing:
		return ErrClosed
	case <-ctx.Done():
		return fmt.Errorf("waiting for an instance: %w", ctx.Err())
	}
}

// open makes an instance for the place and the claim that were taken, and gives both back when that fails.
func (v *Validator) open(c *claim) (*instance, error) {
	in, err := newInstance(v, c)
	if err != nil {
		v.pool.give(c, nil)
		<-v.places
		return nil, err
	}
	v.held.add(in)
	return in, nil
}

// give returns an instance and its place.
func (v *Validator) give(in *instance, failed bool) {
	in.output.flush()
	if failed || in.calls >= maxCalls || in.calls > 0 && in.memory.Size()-in.started > maxIdle {
		v.drop(in)
		v.pool.give(in.linear.claim, nil)
	} else {
		v.held.grown(in)
		v.pool.give(in.linear.claim, in)
	}
	<-v.places
}

// drop frees an instance.
func (v *Validator) drop(in *instance) {
	v.held.remove(in)
	in.close()
}

// warm makes the first instance, so that a module that does not start is refused when it is loaded.
func (v *Validator) warm() error {
	v.places <- struct{}{}
	in, err := v.open(v.pool.add(v))
	if err == nil {
		v.give(in, false)
	}
	return err
}

// Close waits for calls under way and frees everything. A call that waits for memory is under way. Calls that come
// later, or wait for a place, get ErrClosed.
func (v *Validator) Close() error { return v.close() }

func (v *Validator) shut() error {
	close(v.closing)
	for range cap(v.places) {
		v.places <- struct{}{}
	}
	v.pool.remove(v)
	if err := v.release(); err != nil {
		return fmt.Errorf("validator %q: %w", v.name, err)
	}
	return nil
}
