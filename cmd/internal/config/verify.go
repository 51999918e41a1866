package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

// UnknownValue replaces the value of an environment variable, or a part of it, that the caller of Verify cannot know.
const UnknownValue = "<unknown>"

// Verify loads a configuration, and passes it to check. It returns the keys whose variables contain UnknownValue, and
// ignores a contradiction that mentions the section of such a key, because the real value may resolve it.
func Verify(file string, environ []string, check func(Config) error) (unknown []string, err error) {
	l, err := newLoader()
	if err != nil {
		return nil, err
	}
	if err := l.readFile(file); err != nil {
		return nil, err
	}
	if err := l.readEnviron(environ); err != nil {
		return nil, err
	}
	for _, s := range settings {
		if text, _ := l.values.Get(s.key).(string); strings.Contains(text, UnknownValue) {
			unknown = append(unknown, s.key)
			err = l.values.Set(s.key, s.initial)
		}
		if err := errors.Join(err, s.set(new(Config), l.values.Get(s.key))); err != nil {
			return nil, &keyError{key: s.key, origin: l.origin[s.key], err: err}
		}
	}
	c, err := l.config()
	if err == nil {
		if err = cmp.Or(portConflict(c.listeners()), check(c), c.checkKerberos()); err == nil {
			return unknown, nil
		}
		err = fmt.Errorf("configuration: %s", parse.OneLine(err))
	}
	mentioned := func(key string) bool {
		section, _, _ := strings.Cut(key, ".")
		return strings.Contains(err.Error(), " "+section+".")
	}
	if slices.ContainsFunc(unknown, mentioned) {
		return unknown, nil
	}
	return nil, err
}

// checkKerberos parses the principal and the rules for names. The keytab may be missing.
func (c *Config) checkKerberos() error {
	if _, err := c.KerberosKeys(); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
