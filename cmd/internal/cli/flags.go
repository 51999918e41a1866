package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk/textfile"
)

// DefaultServers and defaultAdmin are the defaults of --server and --admin.
const (
	DefaultServers = "127.0.0.1:2181"
	defaultAdmin   = "127.0.0.1:9180"
)

// ProfileKey names the annotation by which a command's own flag takes its value from a key of the profile.
const ProfileKey = "profile-key"

// A profile has these keys besides the shared flags. They set --url and --login of the NATS commands.
const (
	NATSURLKey   = "nats-url"
	NATSLoginKey = "nats-login"
)

// AddFlags defines the flags that all client commands share. [config.ClientFlags] lists their names.
func (e *Env) AddFlags(flags *pflag.FlagSet) {
	conn := e.Conn
	flags.StringVar(&conn.Servers, "server", DefaultServers, "connect to the server at `HOST:PORT`, or to one of several, separated by commas")
	flags.StringVar(&e.Admin.Address, "admin", defaultAdmin, "admin port of the server at `HOST:PORT`, or https://HOST:PORT, which tells the reasons of errors and the state of validators; without this flag the server at --server says where it is")
	flags.StringVar(&conn.user, "user", "", "log in to an account as `USER:PASSWORD`; @FILE reads both from a file")
	flags.StringVar(&conn.token, "token", "", "log in to an account with a `TOKEN`; @FILE reads it from a file")
	flags.StringVar(&conn.auth, "auth", "", "log in as `USER:PASSWORD` (scheme digest); @FILE reads both from a file")
	flags.StringVar(&conn.sasl, "sasl", "", "log in as `USER:PASSWORD` by SASL; @FILE reads both from a file")
	flags.BoolVar(&conn.tls.enabled, "tls", false, "speak TLS; each of the next four flags implies it")
	flags.StringVar(&conn.tls.ca, "tls-ca", "", "PEM `FILE` with the authorities that sign the server's certificate; default: those of the system")
	flags.StringVar(&conn.tls.cert, "tls-cert", "", "PEM `FILE` with your certificate")
	flags.StringVar(&conn.tls.key, "tls-key", "", "PEM `FILE` with the key of your certificate; default: the file of --tls-cert")
	flags.StringVar(&conn.tls.serverName, "tls-name", "", "`NAME` in the server's certificate; default: the host in --server")
	flags.BoolVar(&conn.readOnly, "read-only", false, "accept a server that only reads: without a quorum, or while its cluster follows a ZooKeeper ensemble")
	flags.StringVar(&e.profile, "profile", "", "read these flags from a YAML `FILE`; default: grove/profile.yaml in your configuration folder")
	flags.DurationVar(&conn.Timeout, "timeout", 10*time.Second, "give up after this time, or in a subtree after this time without an answer; the time in which a module is compiled does not count")
	flags.BoolVar(&conn.retry, "retry", false, "if the servers are not running yet, try again until --timeout")
	flags.BoolVar(&e.Out.JSON, "json", false, "print JSON")
}

// LoadSettings sets each shared flag that the user did not type from its environment variable, or else from the profile. It
// keeps an error until a command connects, so a broken profile does not stop commands that need no server.
func (e *Env) LoadSettings(flags *pflag.FlagSet) {
	var untyped []string
	flags.VisitAll(func(flag *pflag.Flag) {
		if !flag.Changed {
			untyped = append(untyped, flag.Name)
		}
	})
	err := setFromEnvironment(flags)
	if err == nil {
		err = setFromProfile(flags, e.profile)
	}
	e.Conn.settingsErr, e.Admin.Explicit = err, flags.Changed("admin")
	e.Conn.inherited = slices.DeleteFunc(untyped, func(name string) bool { return !flags.Changed(name) })
}

// Inherited reports whether a flag has its value from the environment or the profile.
func (c *Connection) Inherited(flag string) bool { return slices.Contains(c.inherited, flag) }

func setFromEnvironment(flags *pflag.FlagSet) error {
	for _, name := range unsettled(flags, config.ClientFlags) {
		value, _ := parse.Text(os.Getenv(config.ClientVariable(name))) // a string causes no error
		if value == "" {
			continue
		}
		if err := flags.Set(name, value); err != nil {
			return fmt.Errorf("environment variable %s: %w", config.ClientVariable(name), err)
		}
	}
	return nil
}

func setFromProfile(flags *pflag.FlagSet, profile string) error {
	file, values, err := readProfile(profile)
	if err != nil {
		return err
	}
	for _, name := range unsettled(flags, config.ClientFlags) {
		value, ok := values[name]
		if !ok {
			continue
		}
		if err := flags.Set(name, resolveProfilePath(file, name, value)); err != nil {
			return fmt.Errorf("profile %s: %s: %w", file, name, err)
		}
	}
	flags.VisitAll(func(flag *pflag.Flag) {
		for _, key := range flag.Annotations[ProfileKey] {
			if value, ok := values[key]; ok && !flag.Changed {
				err = errors.Join(err, flags.Set(flag.Name, resolveProfilePath(file, key, value)))
			}
		}
	})
	return err
}

// readProfile reads the named file. Without a name, it reads the profile in the user's configuration folder, if there is
// one.
func readProfile(named string) (file string, values map[string]string, err error) {
	file = named
	if named == "" {
		folder, err := os.UserConfigDir()
		if err != nil {
			return "", nil, nil // the user has no home folder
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
	var document yaml.Node
	decoder := yaml.NewDecoder(strings.NewReader(text))
	if err = decoder.Decode(&document); err == nil {
		err = parse.NewYAMLBound(text).Prepare(&document)
	}
	if err == nil {
		err = document.Decode(&values)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return "", nil, fmt.Errorf("profile %s: %s", file, parse.OneLine(err))
	}
	if decoder.Decode(new(yaml.Node)) == nil {
		return "", nil, fmt.Errorf("profile %s: it has more than one YAML document", file)
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !slices.Contains(config.ClientFlags, name) && name != NATSURLKey && name != NATSLoginKey || name == "profile" {
			return "", nil, fmt.Errorf("profile %s: unknown key %q: the keys are the flags that 'grove --help' lists, such as server", file, name)
		}
	}
	return file, values, nil
}

// resolveProfilePath resolves a relative file name in the value of a flag against the folder of the profile. It returns
// other values unchanged.
func resolveProfilePath(profile, flag, value string) string {
	prefix := ""
	switch flag {
	case "user", "token", "auth", "sasl", NATSLoginKey:
		file, ok := strings.CutPrefix(value, "@")
		if !ok {
			return value
		}
		prefix, value = "@", file
	case "tls-ca", "tls-cert", "tls-key":
	default:
		return value
	}
	if value != "" && !filepath.IsAbs(value) {
		value = filepath.Join(filepath.Dir(profile), value)
	}
	return prefix + value
}
