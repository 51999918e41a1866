package config

import (
	"errors"
	"fmt"
	"slices"

	"github.com/knadh/koanf/providers/confmap"
	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

const programOrigin = "Settings"

// LoadEmbedded reads and checks the configuration of a server that a Go program embeds. values override the file, which
// overrides the defaults. It reads no file if the name is empty.
func LoadEmbedded(file string, values map[string]any) (Config, error) {
	l, err := newLoader()
	if err != nil {
		return Config{}, err
	}
	if file != "" {
		if err := l.readFile(file); err != nil {
			return Config{}, err
		}
	}
	decoded, err := asInFile(values)
	if err != nil {
		return Config{}, fmt.Errorf("configuration: %s: %s", programOrigin, parse.OneLine(err))
	}
	if key := duplicateKey(decoded, "", map[string]bool{}); key != "" {
		return Config{}, &keyError{key: key, origin: programOrigin, err: errors.New("the key is set twice")}
	}
	if err := l.merge(confmap.Provider(decoded, ""), func(string) string { return programOrigin }); err != nil {
		return Config{}, err
	}
	return l.config()
}

// asInFile returns Go values, such as a []string or a time.Duration, as the loader would read them from a file.
func asInFile(values map[string]any) (decoded map[string]any, err error) {
	defer func() {
		if cause := recover(); cause != nil { // the library panics at a function or a channel
			err = fmt.Errorf("%v", cause)
		}
	}()
	text, err := yaml.Marshal(values)
	if err != nil {
		return nil, err
	}
	err = decodeSettings(string(text), &decoded)
	return decoded, err
}

// CheckOwnFrontend returns an error if a frontend of such a program must not have this name.
func CheckOwnFrontend(name string) error {
	parsed, err := parse.Name(name)
	switch {
	case err != nil:
		return fmt.Errorf("name: %w", err)
	case parsed != name:
		return fmt.Errorf("name: %q has spaces or quotes around it", name)
	case name == EtcdName || slices.Contains(reservedNames, name):
		return fmt.Errorf("name: %q is the name of a built-in frontend", name)
	}
	return nil
}
