package plugin

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// DecodeSettings decodes the settings of an [sdk.Configurer] into a struct. It refuses a key that the struct lacks, so that
// a misspelt one is noticed. The error then lists the right keys; for a wrong value it says what the key takes.
func DecodeSettings(settings []byte, into any) error {
	decoder := json.NewDecoder(bytes.NewReader(settings))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(into)
	if err == nil {
		return nil
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
		return settingsError{fmt.Sprintf("%s: must be %s, but is of the type %s", wrong.Field, valueWords(wrong.Type), wrong.Value), err}
	}
	unknown, isUnknown := strings.CutPrefix(err.Error(), "json: unknown field ")
	if keys := keysOf(reflect.TypeOf(into)); isUnknown && len(keys) > 0 {
		return settingsError{fmt.Sprintf("unknown field %s; the settings are %s", unknown, strings.Join(keys, ", ")), err}
	}
	return err
}

// settingsError has words for an operator in place of those of package json, and wraps its error.
type settingsError struct {
	text  string
	cause error
}

func (e settingsError) Error() string { return e.text }
func (e settingsError) Unwrap() error { return e.cause }

// keysOf returns the keys that a pointer to a struct takes, or nil for another type.
func keysOf(t reflect.Type) (keys []string) {
	if t == nil || t.Kind() != reflect.Pointer || t.Elem().Kind() != reflect.Struct {
		return nil
	}
	for i := range t.Elem().NumField() {
		field := t.Elem().Field(i)
		switch name, _, _ := strings.Cut(field.Tag.Get("json"), ","); {
		case name == "-":
		case field.Anonymous && name == "":
			keys = append(keys, keysOf(reflect.PointerTo(field.Type))...)
		case field.IsExported():
			keys = append(keys, cmp.Or(name, field.Name))
		}
	}
	return keys
}

// valueWords describes the values of a type as a configuration file has them.
func valueWords(t reflect.Type) string {
	switch zero := reflect.Zero(t); {
	case t.Kind() == reflect.String:
		return "a text"
	case t.Kind() == reflect.Bool:
		return "true or false"
	case t.Kind() == reflect.Slice, t.Kind() == reflect.Array:
		return "a list"
	case zero.CanInt():
		return fmt.Sprintf("a whole number of at most %d bits", t.Bits())
	case zero.CanUint():
		return fmt.Sprintf("a whole number of at most %d bits without a sign", t.Bits())
	case zero.CanFloat():
		return "a number"
	case t.Kind() == reflect.Struct, t.Kind() == reflect.Map:
		return "a section with keys"
	}
	return "another kind of value"
}

// liveSettings holds the settings of a plugin, which can change while it runs.
type liveSettings struct {
	mu      sync.Mutex // guards the fields below, and is held while a process gets settings
	current []byte
	rpc     pluginpb.FrontendClient // of the process that has them; nil for none
}

func (l *liveSettings) get() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current
}

func (l *liveSettings) disconnect() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rpc = nil
}

// configureRunning gives the settings to the process that is going to serve.
func (c *Client) configureRunning(ctx context.Context, rpc pluginpb.FrontendClient) error {
	c.settings.mu.Lock()
	defer c.settings.mu.Unlock()
	err := c.configure(ctx, rpc, c.settings.current)
	if err == nil {
		c.settings.rpc = rpc
	}
	return err
}

// Reconfigure gives new settings to the running process, if there is one, and to all later ones. After an error the old
// settings stay. It is only for a frontend in Go with a method Reconfigure(settings []byte) error, which gets the settings
// while it serves.
func (c *Client) Reconfigure(ctx context.Context, settings []byte) error {
	c.settings.mu.Lock()
	defer c.settings.mu.Unlock()
	if c.settings.rpc != nil {
		if err := c.configure(ctx, c.settings.rpc, settings); err != nil {
			return err
		}
	}
	c.settings.current = settings
	return nil
}

// takeSettings is the plugin's end of Reconfigure: it passes on the first settings with Configure, and later ones with
// Reconfigure if the frontend has that method.
func (s *server) takeSettings(settings []byte) error {
	s.mu.Lock()
	again := s.configured
	s.configured = true
	s.mu.Unlock()
	if frontend, ok := s.frontend.(interface{ Reconfigure([]byte) error }); ok && again {
		return frontend.Reconfigure(settings)
	}
	return configure(s.frontend, settings)
}
