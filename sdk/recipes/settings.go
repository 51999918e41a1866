package recipes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/durable"
)

// Settings are typed values that a program follows while it runs. Each is a [Setting]. A new value that cannot be read as
// its type, or that its check refuses, changes nothing: the program keeps the last good one.
//
// The last good values are in a file too. With it the program starts while no server can be reached, and it keeps its
// values when a session is lost. Nobody else is told of that: other programs may have newer values.
type Settings struct {
	file     string
	instance string

	mu      sync.Mutex                 // guards what follows
	good    map[string]json.RawMessage // as in the file: NAME is the present value, and NAME/next the staged one in use
	unsaved bool                       // good differs from the file
	tree    map[string]json.RawMessage // what Follow has seen last, with the same keys; nil before that
	bound   map[string]binding         // by name
}

// binding connects Settings with a Setting of any type.
type binding struct {
	check func(raw json.RawMessage) error
	use   func(raw json.RawMessage, refused error) // raw has passed check, or is nil for the initial value
}

// stagedKey returns the key of a setting's staged value.
func stagedKey(name string) string { return name + "/" + nextName }

// OpenSettings reads the last good values from a file, if it is there. An empty name stands for no file. The instance
// names the program in staged roll-outs, as its host does.
func OpenSettings(file, instance string) (*Settings, error) {
	s := &Settings{file: file, instance: instance, good: map[string]json.RawMessage{}, bound: map[string]binding{}}
	if file == "" {
		return s, nil
	}
	data, err := os.ReadFile(file)
	if errors.Is(err, os.ErrNotExist) {
		return s, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &s.good)
	}
	if err != nil {
		return nil, fmt.Errorf("last good settings in %s: %w", file, err)
	}
	return s, nil
}

// Setting is one typed value. All methods may be called by many goroutines at once.
type Setting[T any] struct {
	value   atomic.Pointer[T]
	refused atomic.Pointer[error]
}

// Get is the last good value.
func (v *Setting[T]) Get() T { return *v.value.Load() }

// Refused tells why the newest value is not used; nil when it is.
func (v *Setting[T]) Refused() error {
	if err := v.refused.Load(); err != nil {
		return *err
	}
	return nil
}

// NewSetting makes the setting of a name. Its value is that of the file, or else the initial one, until Follow finds
// another. The check may be nil. A name is used once.
func NewSetting[T any](s *Settings, name string, initial T, check func(T) error) *Setting[T] {
	v := &Setting[T]{}
	s.bind(name, binding{
		check: func(raw json.RawMessage) error {
			var next T
			err := json.Unmarshal(raw, &next)
			if err == nil && check != nil {
				err = check(next)
			}
			return err
		},
		use: func(raw json.RawMessage, refused error) {
			next := &initial
			if raw != nil {
				next = new(T)
				_ = json.Unmarshal(raw, next) // check has decoded it before
			}
			v.value.Store(next)
			v.refused.Store(&refused)
		},
	})
	return v
}

// bind gives a new setting the value of the file, and then that of the tree if Follow has read it.
func (s *Settings) bind(name string, b binding) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bound[name] = b
	var value json.RawMessage
	var refused error
	for _, key := range []string{name, stagedKey(name)} {
		raw, saved := s.good[key]
		if !saved {
			continue
		}
		refused = b.check(raw)
		if refused == nil {
			value = raw
		} else {
			delete(s.good, key)
		}
	}
	b.use(value, refused)
	if s.tree != nil {
		s.apply(name)
		_ = s.save() // Follow tries again at the next change, and reports the error
	}
}

// Follow takes the values below a path, and each that changes, until ctx ends or the session is over. It returns why. A
// staged value lasts only while the tree stages it for this instance. A node without data stands for the initial value. A
// present value that is deleted stays as it was.
func (s *Settings) Follow(ctx context.Context, c *client.Client, path string) error {
	for nodes, err := range followAll(ctx, c, path) {
		if err != nil {
			return err
		}
		if err := s.update(valuesFor(s.instance, path, nodes)); err != nil {
			return err
		}
	}
	return nil
}

// update has each setting take its value, and saves the file if a good value has changed.
func (s *Settings) update(values map[string]json.RawMessage) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tree = values
	for name := range s.bound {
		s.apply(name)
	}
	return s.save()
}

// apply gives a setting the last good staged value, or else the last good present one. The caller holds mu.
func (s *Settings) apply(name string) {
	b, key := s.bound[name], stagedKey(name)
	var refused error
	if present, there := s.tree[name]; there {
		refused = s.accept(b, name, present)
	}
	staged := s.tree[key]
	stagedRefused := s.accept(b, key, staged)
	if staged != nil {
		refused = stagedRefused
	}
	if s.good[key] == nil {
		key = name
	}
	b.use(s.good[key], refused)
}

// accept makes raw the good value of a key, unless the check refuses it. An empty one removes the key. The caller holds mu.
func (s *Settings) accept(b binding, key string, raw json.RawMessage) error {
	switch {
	case string(raw) == string(s.good[key]):
		return nil
	case len(raw) == 0:
		delete(s.good, key)
	default:
		if err := b.check(raw); err != nil {
			return err
		}
		s.good[key] = raw
	}
	s.unsaved = true
	return nil
}

// save replaces an outdated file as a whole, so that a crash leaves the old one or the new one. The caller holds mu.
func (s *Settings) save() error {
	if !s.unsaved || s.file == "" {
		return nil
	}
	data, err := json.MarshalIndent(s.good, "", "  ")
	if err != nil {
		return err
	}
	if err := durable.WriteFile(s.file, append(data, '\n'), 0o600); err != nil {
		return fmt.Errorf("save last good settings: %w", err)
	}
	s.unsaved = false
	return nil
}

// valuesFor returns the present values below path by name, and those that are staged for an instance by stagedKey.
func valuesFor(instance, path string, nodes []client.Node) map[string]json.RawMessage {
	values := map[string]json.RawMessage{}
	for _, n := range nodes {
		parent, name := sdk.SplitPath(n.Path)
		above, setting := sdk.SplitPath(parent)
		switch {
		case parent == path && n.Path != path:
			values[name] = n.Data
		case above == path && name == nextName:
			var next rollout
			if json.Unmarshal(n.Data, &next) == nil && next.reaches(instance, setting) {
				values[stagedKey(setting)] = next.Value
			}
		}
	}
	return values
}
