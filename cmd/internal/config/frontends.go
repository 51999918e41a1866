package config

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/plugins"
)

var sha256Form = regexp.MustCompile(`^[0-9a-f]{64}$`)

// frontendKeys maps each key of an entry in the list frontends to the function that stores its value.
var frontendKeys = map[string]func(f *Frontend, value any) error{
	"name": func(f *Frontend, value any) (err error) {
		f.Name, err = parse.Name(value)
		return err
	},
	"command": func(f *Frontend, value any) (err error) {
		f.Command, err = parse.NonEmpty(value)
		return err
	},
	"args": func(f *Frontend, value any) (err error) {
		f.Args, err = parse.List(value)
		return err
	},
	"env": func(f *Frontend, value any) (err error) {
		f.Env, err = parseEnv(value)
		return err
	},
	"config": func(f *Frontend, value any) error {
		config, ok := value.(map[string]any)
		if !ok && value != nil {
			return errors.New("must be a section with keys")
		}
		f.Config = config
		return nil
	},
	"grant": func(f *Frontend, value any) (err error) {
		if f.Grant, err = parse.List(value); err == nil {
			_, err = plugins.ParseGrant(f.Grant)
		}
		return err
	},
	"listen": func(f *Frontend, value any) (err error) {
		f.Listen, err = parse.Address(value)
		return err
	},
	"tls": func(f *Frontend, value any) (err error) {
		f.TLS, err = parse.Bool(value)
		return err
	},
	"trusted": func(f *Frontend, value any) (err error) {
		f.Trusted, err = parse.Bool(value)
		return err
	},
	"sha256": func(f *Frontend, value any) (err error) {
		f.SHA256, err = parse.Text(value)
		if err == nil && f.SHA256 != "" && !sha256Form.MatchString(f.SHA256) {
			err = fmt.Errorf("%q is not a checksum of 64 lower-case hexadecimal digits", f.SHA256)
		}
		return err
	},
}

// parseEnv parses the environment variables of a frontend. The server checks their names when it looks up its own values.
func parseEnv(value any) (env []string, err error) {
	section, ok := value.(map[string]any)
	if !ok && value != nil {
		return nil, errors.New("must be a section with the names of variables as keys")
	}
	for _, name := range slices.Sorted(maps.Keys(section)) {
		switch text, isText := section[name].(string); {
		case strings.Contains(name, "="):
			return nil, errors.New("write NAME: VALUE, and not NAME=VALUE")
		case isText:
			env = append(env, name+"="+text)
		case section[name] == nil:
			env = append(env, name)
		default:
			return nil, fmt.Errorf("%s: must be a single value", name)
		}
	}
	return env, nil
}

// FrontendsUseTLS reports whether the port of any frontend uses tls.certificate.
func (c *Config) FrontendsUseTLS() bool {
	return slices.ContainsFunc(c.Frontends, func(f Frontend) bool { return f.TLS })
}

// reservedNames lists the built-in frontends, whose names a plugin must not use.
var reservedNames = []string{"zookeeper", "admin", "nats"}

// sectionList returns the items of a YAML list, or of a text that contains one. Its error names the keys that each needs.
func sectionList(value any, keys string) ([]any, error) {
	if _, ok := value.(string); ok {
		s, _ := parse.Text(value) // never fails for a string
		value = nil
		if err := decodeSettings(s, &value); err != nil {
			return nil, fmt.Errorf("not YAML: %w", err)
		}
	}
	items, ok := value.([]any)
	if !ok && value != nil {
		return nil, errors.New("must be a list of sections, each with " + keys)
	}
	return items, nil
}

// parseFrontends parses a YAML list of frontends, or a text that contains such a list.
func parseFrontends(value any) ([]Frontend, error) {
	items, err := sectionList(value, "name and command")
	if err != nil {
		return nil, err
	}
	var out []Frontend
	for i, item := range items {
		f, err := parseFrontend(item)
		if err == nil && slices.ContainsFunc(out, func(o Frontend) bool { return o.Name == f.Name }) {
			err = fmt.Errorf("name: two frontends are called %q", f.Name)
		}
		if err != nil {
			return nil, fmt.Errorf("entry %d: %w", i+1, err)
		}
		out = append(out, f)
	}
	return out, nil
}

// parseFrontend parses one entry of that list.
func parseFrontend(item any) (Frontend, error) {
	section, ok := item.(map[string]any)
	if !ok {
		return Frontend{}, errors.New("must be a section with keys")
	}
	var f Frontend
	for _, key := range slices.Sorted(maps.Keys(section)) {
		set, ok := frontendKeys[key]
		if !ok {
			return f, fmt.Errorf("unknown key %s: an entry has %s, and the program's own settings go below config",
				key, strings.Join(slices.Sorted(maps.Keys(frontendKeys)), ", "))
		}
		if err := set(&f, section[key]); err != nil {
			return f, fmt.Errorf("%s: %w", key, err)
		}
	}
	switch {
	case f.Name == "":
		return f, errors.New("name is missing")
	case slices.Contains(reservedNames, f.Name):
		return f, fmt.Errorf("name: %q is the name of a built-in frontend", f.Name)
	case f.Command == "":
		return f, errors.New("command is missing")
	case f.TLS && f.Listen == "":
		return f, errors.New("tls needs listen in the entry itself, not below config")
	}
	return f, nil
}
