package wasm

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/wasm/fuel"
)

var _ sdk.Engine = (*Engine)(nil)

// Engine compiles modules and holds what their instances share.
type Engine struct {
	config    Config
	pool      pool
	tidying   sync.Mutex // guards cacheRoom, and is held while the cache folder is trimmed
	cacheRoom room
	compiling [16]sync.Mutex // held by who compiles a module; which one depends on the module

	mu           sync.Mutex // guards environments and their users
	environments map[digest]*environment
}

// New makes an engine. The error names the setting at fault.
func New(config Config) (*Engine, error) {
	config = config.withDefaults()
	if err := config.validate(); err != nil {
		return nil, err
	}
	return &Engine{
		config: config, environments: make(map[digest]*environment),
		pool: pool{use: MemoryUse{Limit: config.TotalMemory}, groups: make(map[groupKey]*group)},
	}, nil
}

// runtimeConfig leaves WithCloseOnContextDone off on purpose: fuel is what ends a guest.
func runtimeConfig(config Config) wazero.RuntimeConfig {
	settings := wazero.NewRuntimeConfig()
	if config.Interpreter {
		settings = wazero.NewRuntimeConfigInterpreter()
	}
	return settings.
		WithCoreFeatures(api.CoreFeaturesV2.SetEnabled(api.CoreFeatureSIMD, false)).
		WithMemoryLimitPages(uint32(config.MaxMemory / pageSize)).
		WithDebugInfoEnabled(false)
}

// Load makes a validator of the module: it is metered, compiled and checked, its first instance started and given
// the settings. It takes some hundred milliseconds for a module of a few MiB. The error is one line that names the
// module and says why it is refused. What Load returns is a *Validator, to be closed when it is no longer used.
func (e *Engine) Load(ctx context.Context, module sdk.Module) (sdk.Validator, error) {
	return e.LoadInGroup(ctx, module, "")
}

// LoadInGroup is Load for a validator that shares its instances with those of the group that have the same code, settings
// and memory. In the group "" it shares none.
func (e *Engine) LoadInGroup(ctx context.Context, module sdk.Module, group string) (sdk.Validator, error) {
	v, err := e.load(ctx, &module, group)
	if err != nil {
		return nil, fmt.Errorf("module of validator %q: %w", module.Name, err)
	}
	return v, nil
}

func (e *Engine) load(ctx context.Context, module *sdk.Module, group string) (*Validator, error) {
	if err := CheckHost(module.Code); err != nil {
		return nil, err
	}
	limits, err := e.config.limitsOf(module)
	if err != nil {
		return nil, err
	}
	metered, err := fuel.Rewrite(module.Code, fuel.Limits{Start: startFuel, Pages: limits.pages, CallRemainders: callRemainders})
	if err != nil {
		return nil, explain(err, module.Code, nil)
	}
	env, release, err := e.compile(ctx, metered)
	if err != nil {
		return nil, err
	}
	if err := check(env.compiled, module.Settings != nil); err != nil {
		return nil, errors.Join(explain(err, module.Code, env.compiled), release())
	}
	v := newValidator(e, env, release, module, limits)
	v.key = keyOf(v, env, group)
	if err := v.warm(); err != nil {
		return nil, startError{errors.Join(explain(err, module.Code, env.compiled), v.Close()), v.Declaration()}
	}
	return v, nil
}

// Inspect starts a module without settings, and returns its declaration, or nil if it has none.
func (e *Engine) Inspect(ctx context.Context, code []byte) (*sdk.Declaration, error) {
	v, err := e.load(ctx, &sdk.Module{Code: code}, "")
	if err != nil {
		return nil, fmt.Errorf("the module cannot run: %w", err)
	}
	return v.Declaration(), v.Close()
}

// Close frees what the engine holds. Its validators must have been closed.
func (e *Engine) Close() (err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for id, env := range e.environments {
		delete(e.environments, id)
		err = errors.Join(err, env.close())
	}
	return err
}
