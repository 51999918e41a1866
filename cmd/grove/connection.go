package main

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/pemfile"
	"github.com/grove-coordination/grove/sdk/textfile"
)

// tlsFlags say how a command speaks TLS with a server.
type tlsFlags struct {
	on        bool   // implied by the others
	ca        string // PEM files; "" for the authorities of the system
	cert, key string
	name      string // in the certificate of the server; "" for the host of --server
}

// connectionFlags adds the flags that say how to connect to a server, and as whom.
func (c *console) connectionFlags(flags *pflag.FlagSet) {
	flags.StringVar(&c.servers, "server", defaultServers, "connect to the server at `HOST:PORT`, or to one of several, separated by commas")
	flags.StringVar(&c.admin, "admin", defaultAdmin, "admin port of the server at `HOST:PORT`, which tells the reasons of errors and the state of validators; without this flag the server at --server says where it is")
	flags.StringVar(&c.auth, "auth", "", "log in as `USER:PASSWORD` (scheme digest); @FILE reads both from a file")
	flags.StringVar(&c.sasl, "sasl", "", "log in as `USER:PASSWORD` by SASL; @FILE reads both from a file")
	flags.BoolVar(&c.tls.on, "tls", false, "speak TLS; each of the next four flags implies it")
	flags.StringVar(&c.tls.ca, "tls-ca", "", "PEM `FILE` with the authorities that sign the server's certificate; default: those of the system")
	flags.StringVar(&c.tls.cert, "tls-cert", "", "PEM `FILE` with your certificate")
	flags.StringVar(&c.tls.key, "tls-key", "", "PEM `FILE` with the key of your certificate; default: the file of --tls-cert")
	flags.StringVar(&c.tls.name, "tls-name", "", "`NAME` in the server's certificate; default: the host in --server")
	flags.BoolVar(&c.readOnly, "read-only", false, "accept a server that only reads: without a quorum, or while its cluster follows a ZooKeeper ensemble")
	flags.StringVar(&c.profile, "profile", "", "read these flags from a YAML `FILE`; default: grove/profile.yaml in your configuration folder")
}

// settle gives the flags that were not typed the values of the environment or, where that has none, of the profile.
func (c *console) settle(flags *pflag.FlagSet) error {
	defer func() { c.adminGiven = flags.Changed("admin") }()
	for _, name := range config.ClientFlags {
		value, _ := parse.Text(os.Getenv(config.ClientVariable(name))) // which takes every string
		if value == "" || flags.Changed(name) {
			continue
		}
		if err := flags.Set(name, value); err != nil {
			return fmt.Errorf("environment variable %s: %w", config.ClientVariable(name), err)
		}
	}
	file, values, err := readProfile(c.profile)
	if err != nil {
		return err
	}
	for _, name := range config.ClientFlags {
		value, ok := values[name]
		if !ok || flags.Changed(name) {
			continue
		}
		if err := flags.Set(name, besideProfile(file, name, value)); err != nil {
			return fmt.Errorf("profile %s: %s: %w", file, name, err)
		}
	}
	return nil
}

// readProfile reads the named file, or the one in the user's configuration folder if it exists.
func readProfile(named string) (file string, values map[string]string, err error) {
	file = named
	if named == "" {
		folder, err := os.UserConfigDir()
		if err != nil {
			return "", nil, nil // the user has no home
		}
		file = filepath.Join(folder, "grove", "profile.yaml")
	}
	text, err := textfile.Read(file)
	if named == "" && errors.Is(err, fs.ErrNotExist) {
		return "", nil, nil
	}
	if err != nil {
		return "", nil, fmt.Errorf("profile: %w", err)
	}
	decoder := yaml.NewDecoder(strings.NewReader(text))
	if err := decoder.Decode(&values); err != nil && !errors.Is(err, io.EOF) {
		return "", nil, fmt.Errorf("profile %s: %s", file, parse.OneLine(err))
	}
	if decoder.Decode(new(any)) == nil {
		return "", nil, fmt.Errorf("profile %s: it has more than one YAML document", file)
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !slices.Contains(config.ClientFlags, name) || name == "profile" {
			return "", nil, fmt.Errorf("profile %s: unknown key %q: the keys are the flags that 'grove --help' lists, such as server", file, name)
		}
	}
	return file, values, nil
}

// besideProfile makes the name of a file that a profile has relative to the folder of the profile.
func besideProfile(profile, flag, value string) string {
	at := ""
	if flag == "auth" || flag == "sasl" {
		if value, at = strings.TrimPrefix(value, "@"), value; value == at {
			return value
		}
		at = "@"
	} else if !slices.Contains([]string{"tls-ca", "tls-cert", "tls-key"}, flag) {
		return value
	}
	if value != "" && !filepath.IsAbs(value) {
		value = filepath.Join(filepath.Dir(profile), value)
	}
	return at + value
}

// connection is how to connect to the server, and as whom.
func (c *console) connection() (config client.Config, err error) {
	if c.unsettled != nil {
		return config, c.unsettled
	}
	config.Servers, config.ReadOnly = c.serverList(), c.readOnly
	if config.TLS, err = c.tls.config(); err != nil {
		return config, err
	}
	for _, login := range []struct{ flag, scheme, value string }{{"--auth", "digest", c.auth}, {"--sasl", "sasl", c.sasl}} {
		secret, err := secretOf(login.flag, login.value)
		if err != nil {
			return config, err
		}
		if len(secret) > 0 {
			config.Auth = append(config.Auth, client.Credential{Scheme: login.scheme, Secret: secret})
		}
	}
	return config, nil
}

// serverList are the addresses of --server.
func (c *console) serverList() []string {
	var list []string
	for server := range strings.SplitSeq(c.servers, ",") {
		list = append(list, strings.TrimSpace(server))
	}
	return list
}

// config is nil without TLS.
func (t *tlsFlags) config() (*tls.Config, error) {
	if *t == (tlsFlags{}) {
		return nil, nil
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: t.name}
	if t.ca != "" {
		pool, err := pemfile.Authorities(t.ca)
		if err != nil {
			return nil, fmt.Errorf("--tls-ca: %w", err)
		}
		config.RootCAs = pool
	}
	switch {
	case t.cert == "" && t.key != "":
		return nil, errors.New("--tls-key needs --tls-cert, the file with your certificate")
	case t.cert != "":
		key := t.key
		if key == "" {
			key = t.cert
		}
		pair, err := pemfile.KeyPair(t.cert, key)
		if err != nil {
			return nil, fmt.Errorf("--tls-cert, --tls-key: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}
