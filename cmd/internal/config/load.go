package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/knadh/koanf/providers/confmap"
	"github.com/knadh/koanf/providers/env/v2"
	"github.com/knadh/koanf/providers/posflag"
	"github.com/knadh/koanf/v2"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

const (
	defaultFile = "koanf.yaml"
	envPrefix   = "GROVE_"

	defaultOrigin = "default" // of a value that no source has set
)

// Sources tells Load where to read a configuration.
type Sources struct {
	File    string         // must exist; if it is empty, Load reads ./koanf.yaml if that exists
	Environ []string       // as os.Environ returns it
	Flags   *pflag.FlagSet // the result of Flags, after parsing; may be nil
}

// Load reads and checks a configuration. Flags override the environment, which overrides the file, which overrides the
// defaults. An error has one line, which names the wrong key and the source of its value.
func Load(from Sources) (Config, error) {
	l, err := newLoader()
	if err != nil {
		return Config{}, err
	}
	if err := l.readFile(from.File); err != nil {
		return Config{}, err
	}
	if err := l.readEnviron(from.Environ); err != nil {
		return Config{}, err
	}
	if err := l.readFlags(from.Flags); err != nil {
		return Config{}, err
	}
	return l.config()
}

// Check returns the error that Load would return for a file with these values, which are given by key. origin names the
// source of a key in that error.
func Check(values map[string]any, origin func(key string) string) error {
	l, err := newLoader()
	if err != nil {
		return err
	}
	if err := l.merge(confmap.Provider(values, "."), origin); err != nil {
		return err
	}
	_, err = l.config()
	return err
}

// ParseFile returns what Load would return for this content, without the environment. patch is the source of some values,
// or nil.
func ParseFile(name string, data []byte, patch *Document) (Config, error) {
	l, err := newLoader()
	if err == nil {
		err = l.readContent(name, data)
	}
	if err != nil {
		return Config{}, err
	}
	if patch != nil {
		for key := range patch.Values {
			if l.origin[key] != defaultOrigin {
				l.origin[key] = "file " + patch.Name
			}
		}
	}
	return l.config()
}

// loader merges the sources, and remembers for each key which source set it.
type loader struct {
	values *koanf.Koanf      // the latest value of each key, not yet parsed
	origin map[string]string // the source of that value, in the words of an error message
}

// newLoader returns a loader that has the defaults.
func newLoader() (*loader, error) {
	l := &loader{values: koanf.New("."), origin: map[string]string{}}
	initial := make(map[string]any, len(settings))
	for _, s := range settings {
		initial[s.key] = s.initial
	}
	return l, l.merge(confmap.Provider(initial, "."), func(string) string { return defaultOrigin })
}

// DefaultFile returns the file that Load reads if none is named, or "" if that file does not exist.
func DefaultFile() string {
	if _, err := os.Stat(defaultFile); errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	return defaultFile
}

func (l *loader) readFile(name string) error {
	if name = cmp.Or(name, DefaultFile()); name == "" {
		return nil
	}
	data, err := os.ReadFile(name)
	if err != nil {
		return fmt.Errorf("configuration: file %s: %w", name, err)
	}
	return l.readContent(name, data)
}

func (l *loader) readContent(name string, data []byte) error {
	text, err := textfile.Decode(name, data)
	if err != nil {
		return fmt.Errorf("configuration: %w", err)
	}
	values, err := decodeFile(name, text)
	if err != nil {
		return err
	}
	folder, err := filepath.Abs(filepath.Dir(name))
	if err != nil {
		return fmt.Errorf("configuration: file %s: %w", name, err)
	}
	resolveFolder(values, folder)
	if err := l.merge(confmap.Provider(values, ""), func(string) string { return "file " + name }); err != nil {
		return err
	}
	return l.useServiceDataDir(name, folder)
}

// decodeFile returns the sections in the text of a file.
func decodeFile(name, text string) (values map[string]any, err error) {
	if err := decodeSettings(text, &values); err != nil {
		return nil, fmt.Errorf("configuration: file %s: %s", name, parse.OneLine(err))
	}
	if key := duplicateKey(values, "", map[string]bool{}); key != "" {
		return nil, &keyError{key: key, origin: "file " + name, err: errors.New("the file has this key twice")}
	}
	return values, nil
}

func (l *loader) readEnviron(environ []string) error {
	names := map[string]string{}
	provider := env.Provider("", env.Opt{
		Prefix:      envPrefix,
		EnvironFunc: func() []string { return environ },
		TransformFunc: func(name, value string) (string, any) {
			if isServiceLink(name, value) || isClientVariable(name) {
				return "", nil
			}
			key := strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(name, envPrefix), "__", "."))
			names[key] = name
			return key, value
		},
	})
	return l.merge(provider, func(key string) string { return "environment variable " + names[key] })
}

func (l *loader) readFlags(flags *pflag.FlagSet) error {
	if flags == nil {
		return nil
	}
	return l.merge(posflag.Provider(flags, ".", nil), func(key string) string { return "flag --" + key })
}

// merge adds the values of one source, which override the earlier ones. It refuses unknown keys.
func (l *loader) merge(provider koanf.Provider, origin func(key string) string) error {
	k := koanf.New(".")
	if err := k.Load(provider, nil); err != nil {
		return fmt.Errorf("configuration: %s: %s", origin(""), parse.OneLine(err))
	}
	values := k.All()
	maps.DeleteFunc(values, isEmptySection)
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if !isKey(key) {
			return &keyError{key: key, origin: origin(key), err: unknownKey(key)}
		}
		l.origin[key] = origin(key)
	}
	return l.values.Load(confmap.Provider(values, "."), nil)
}

// isEmptySection reports whether key is the heading of a section that has no keys in this source.
func isEmptySection(key string, value any) bool {
	section, ok := value.(map[string]any)
	if value != nil && (!ok || len(section) > 0) {
		return false
	}
	return slices.ContainsFunc(settings, func(s setting) bool { return strings.HasPrefix(s.key, key+".") })
}

// config parses each value into its field, and then checks the values against each other.
func (l *loader) config() (Config, error) {
	var c Config
	for _, s := range settings {
		if err := s.set(&c, l.values.Get(s.key)); err != nil {
			return Config{}, &keyError{key: s.key, origin: l.origin[s.key], err: err}
		}
	}
	c.NodeID = storedName(c.NodeID, c.DataDir)
	if c.Etcd.Listen != "" && c.ZooKeeper.MaxFrame == Default().ZooKeeper.MaxFrame {
		c.ZooKeeper.MaxFrame = c.Etcd.maxFrame()
	}
	c.applyRequireLogin(l.origin)
	if key, err := c.conflict(); err != nil {
		return Config{}, &keyError{key: key, origin: l.origin[key], err: err}
	}
	return c, nil
}

// keyError says which key is wrong, where its value came from, and why.
type keyError struct {
	key    string
	origin string
	err    error
}

func (e *keyError) Error() string {
	return fmt.Sprintf("configuration: %s (%s): %s", e.key, e.origin, parse.OneLine(e.err))
}

func (e *keyError) Unwrap() error { return e.err }
