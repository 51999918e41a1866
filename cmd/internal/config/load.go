package config

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/knadh/koanf/providers/confmap"
	"github.com/knadh/koanf/providers/env/v2"
	"github.com/knadh/koanf/providers/posflag"
	"github.com/knadh/koanf/v2"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk/textfile"
)

const (
	defaultFile = "koanf.yaml"
	envPrefix   = "GROVE_"
)

// Sources says where a configuration is read from. A file that is named must exist. Without a name, koanf.yaml of the
// working directory is read if it exists.
type Sources struct {
	File    string
	Environ []string
	Flags   *pflag.FlagSet
}

// Load reads the configuration: defaults, file, environment, flags, each over the one before. The error is one
// line that names the key at fault and where its value came from.
func Load(from Sources) (Config, error) {
	l := loader{all: koanf.New("."), origin: map[string]string{}}
	err := l.readDefaults()
	for _, read := range []func(Sources) error{l.readFile, l.readEnviron, l.readFlags} {
		if err == nil {
			err = read(from)
		}
	}
	if err != nil {
		return Config{}, err
	}
	return l.config()
}

// loader merges the sources: the value of every key, and the source that it comes from.
type loader struct {
	all    *koanf.Koanf
	origin map[string]string
}

func (l *loader) readDefaults() error {
	initial := make(map[string]any, len(settings))
	for _, s := range settings {
		initial[s.key] = s.initial
	}
	return l.layer(confmap.Provider(initial, "."), func(string) string { return "default" })
}

func (l *loader) readFile(from Sources) error {
	name := from.File
	if name == "" {
		name = defaultFile
		if _, err := os.Stat(name); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
	}
	data, err := os.ReadFile(name)
	if err != nil {
		return fmt.Errorf("configuration: file %s: %w", name, err)
	}
	text, err := textfile.Decode(name, data)
	if err != nil {
		return fmt.Errorf("configuration: %w", err)
	}
	var values map[string]any
	if err := decodeSettings(text, &values); err != nil {
		return fmt.Errorf("configuration: file %s: %s", name, parse.OneLine(err))
	}
	origin := func(string) string { return "file " + name }
	if key := twice(values, "", map[string]bool{}); key != "" {
		return &keyError{key: key, origin: origin(key), err: errors.New("the file has this key twice")}
	}
	return l.layer(confmap.Provider(values, ""), origin)
}

func (l *loader) readEnviron(from Sources) error {
	names := map[string]string{}
	provider := env.Provider("", env.Opt{
		Prefix:      envPrefix,
		EnvironFunc: func() []string { return from.Environ },
		TransformFunc: func(name, value string) (string, any) {
			if isServiceLink(name, value) || isClientVariable(name) {
				return "", nil
			}
			key := strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(name, envPrefix), "__", "."))
			names[key] = name
			return key, value
		},
	})
	return l.layer(provider, func(key string) string { return "environment variable " + names[key] })
}

func (l *loader) readFlags(from Sources) error {
	if from.Flags == nil {
		return nil
	}
	return l.layer(posflag.Provider(from.Flags, ".", nil), func(key string) string { return "flag --" + key })
}

// layer reads one source, which overrides the earlier ones, and refuses unknown keys.
func (l *loader) layer(provider koanf.Provider, origin func(key string) string) error {
	k := koanf.New(".")
	if err := k.Load(provider, nil); err != nil {
		return fmt.Errorf("configuration: %s: %s", origin(""), parse.OneLine(err))
	}
	values := k.All()
	maps.DeleteFunc(values, emptySection)
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if !known(key) {
			return &keyError{key: key, origin: origin(key), err: unknownKey(key)}
		}
		l.origin[key] = origin(key)
	}
	return l.all.Load(confmap.Provider(values, "."), nil)
}

// emptySection reports whether key is only the heading of a section without anything in it.
func emptySection(key string, value any) bool {
	section, ok := value.(map[string]any)
	if value != nil && (!ok || len(section) > 0) {
		return false
	}
	return slices.ContainsFunc(settings, func(s setting) bool { return strings.HasPrefix(s.key, key+".") })
}

func known(key string) bool {
	return slices.ContainsFunc(settings, func(s setting) bool { return s.key == key })
}

// config turns the values into a Config, each checked for itself and then against the others.
func (l *loader) config() (Config, error) {
	var c Config
	for _, s := range settings {
		if err := s.set(&c, l.all.Get(s.key)); err != nil {
			return Config{}, &keyError{key: s.key, origin: l.origin[s.key], err: err}
		}
	}
	c.NodeID = storedName(c.NodeID, c.DataDir)
	if key, err := c.conflict(); err != nil {
		return Config{}, &keyError{key: key, origin: l.origin[key], err: err}
	}
	return c, nil
}

// conflict finds two values that do not go together, and names the key of one.
func (c *Config) conflict() (key string, err error) {
	if c.Session.MinTimeout > c.Session.MaxTimeout {
		return "session.max_timeout", fmt.Errorf("%s is less than session.min_timeout, %s",
			c.Session.MaxTimeout, c.Session.MinTimeout)
	}
	self := func(m Member) bool { return m.ID == c.NodeID }
	if len(c.Members) > 0 && !slices.ContainsFunc(c.Members, self) {
		return "cluster.members", fmt.Errorf("node.id %q is not in this list", c.NodeID)
	}
	if c.Listen.ZooKeeper == "" && c.Listen.ZooKeeperTLS == "" {
		return "listen.zookeeper", errors.New("no clients can connect: set this key or listen.zookeeper_tls to an address")
	}
	if c.Listen.ZooKeeperTLS+c.Listen.HTTPTLS != "" && c.TLS.ClientAuth != "none" && c.TLS.ClientCA == "" {
		return "tls.client_auth", errors.New("needs tls.client_ca, the file with the authorities that sign the clients' certificates")
	}
	if err := checkHashes(c.Super, c.Digest); err != nil {
		return "auth.super", err
	}
	return c.clusterConflict()
}

func (c *Config) clusterConflict() (key string, err error) {
	peer := []string{c.TLS.PeerCertificate, c.TLS.PeerKey, c.TLS.PeerCA}
	switch {
	case len(c.Cluster.Join) > 0 && len(c.Members) > 1:
		return "cluster.join", errors.New("with this key, cluster.members must be empty or name only this node")
	case len(c.Cluster.Join) > 0 && len(c.Members) == 0 && parse.IsWildcard(c.Listen.Peer):
		return "cluster.join", fmt.Errorf("other nodes cannot connect to listen.peer %s: set cluster.members to %s=HOST:PORT with an address of this node", c.Listen.Peer, c.NodeID)
	case c.Cluster.Observer && len(c.Cluster.Join) == 0:
		return "cluster.observer", errors.New("needs cluster.join")
	case slices.Contains(peer, "") && strings.Join(peer, "") != "":
		return "tls.peer_certificate", errors.New("set all of tls.peer_certificate, tls.peer_key and tls.peer_ca, or none")
	}
	return "", nil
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

// Flags makes one flag for every key, named like it.
func Flags() *pflag.FlagSet {
	flags := pflag.NewFlagSet("configuration", pflag.ContinueOnError)
	flags.SortFlags = false
	for _, s := range settings {
		flags.String(s.key, s.initial, s.usage)
		if slices.Contains([]string{"true", "false", "auto"}, s.initial) {
			flags.Lookup(s.key).NoOptDefVal = "true"
		}
	}
	return flags
}

// Check returns the error that Load would return for a file with these values, which are given by key. origin names the
// source of a key in that error.
func Check(values map[string]any, origin func(key string) string) error {
	l := loader{all: koanf.New("."), origin: map[string]string{}}
	if err := l.readDefaults(); err != nil {
		return err
	}
	if err := l.layer(confmap.Provider(values, "."), origin); err != nil {
		return err
	}
	_, err := l.config()
	return err
}
