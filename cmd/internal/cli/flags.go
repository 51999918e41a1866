package cli

import (
	"cmp"
	"fmt"
	"os"
	"time"

	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli/profile"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

// DefaultServers and defaultAdmin are the defaults of --server and --admin.
const (
	DefaultServers = "127.0.0.1:2181"
	defaultAdmin   = "127.0.0.1:9180"
)

// source says where a flag has its value from. A later source overrides an earlier one.
type source int

const (
	fromDefault source = iota
	fromProfile
	fromEnvironment
	fromCommandLine
)

// AddFlags defines the flags that all client commands share. [config.ClientFlags] lists their names.
func (e *Env) AddFlags(flags *pflag.FlagSet) {
	conn := e.Conn
	flags.StringVar(&conn.Servers, "server", DefaultServers, "`HOST[:PORT]` of a member, or a comma-separated list; the port is 2181, or 2281 with TLS")
	flags.StringVar(&e.Admin.Address, "admin", defaultAdmin, "`HOST[:PORT]` or https://HOST[:PORT] of the admin port; without this flag, the command asks the member at --server")
	flags.StringVar(&conn.user, "user", "", "log in to an account as `USER[:PASSWORD]`, or with @FILE; prompts for a missing password")
	flags.StringVar(&conn.token, "token", "", "log in to an account with a `TOKEN`, or with @FILE")
	flags.StringVar(&conn.auth, "auth", "", "log in with ZooKeeper's digest scheme as `USER:PASSWORD`, or with @FILE")
	flags.StringVar(&conn.sasl, "sasl", "", "log in by SASL as `USER[:PASSWORD]`, or with @FILE; prompts for a missing password")
	flags.BoolVar(&conn.tls.enabled, "tls", false, "connect with TLS; implied by the other --tls flags")
	flags.StringVar(&conn.tls.ca, "tls-ca", "", "PEM `FILE` with the CA certificates that verify the server; default: the system's CAs")
	flags.StringVar(&conn.tls.cert, "tls-cert", "", "PEM `FILE` with your client certificate, for mTLS")
	flags.StringVar(&conn.tls.key, "tls-key", "", "PEM `FILE` with the private key of your client certificate; default: the file of --tls-cert")
	flags.StringVar(&conn.tls.serverName, "tls-name", "", "`NAME` to expect in the server's certificate; default: the host in --server")
	flags.BoolVar(&conn.readOnly, "read-only", false, "accept a member that is read-only, because it has no quorum or follows a ZooKeeper ensemble")
	flags.StringVar(&e.profile, "profile", "", "`NAME` or YAML file of the profile that supplies these flags; default: the profile of the last 'grove login'")
	flags.DurationVar(&conn.Timeout, "timeout", 10*time.Second, "time limit for the command, or for each request on a subtree; 'grove validator' excludes the time to compile a module")
	flags.BoolVar(&conn.retry, "retry", false, "retry until --timeout if the cluster is not running yet")
	flags.BoolVar(&e.Out.JSON, "json", false, "print JSON")
}

// LoadSettings sets each shared flag that the user did not type from its environment variable, or else from the profile. It
// keeps an error until a command connects, so a broken profile does not stop commands that need no server.
func (e *Env) LoadSettings(flags *pflag.FlagSet) {
	err := e.LoadVariables(flags)
	if err == nil {
		err = e.setFromProfile(flags)
	}
	e.Conn.completeServers()
	e.Conn.settingsErr, e.Admin.Explicit = cmp.Or(err, e.Conn.refuseChroot()), flags.Changed("admin")
}

// LoadVariables is LoadSettings without the profile.
func (e *Env) LoadVariables(flags *pflag.FlagSet) error {
	e.Conn.noteSources(flags, fromCommandLine)
	defer e.Conn.noteSources(flags, fromEnvironment)
	return setFromEnvironment(flags)
}

// noteSources notes the source of the flags that have got a value since the last call.
func (c *Connection) noteSources(flags *pflag.FlagSet, from source) {
	flags.VisitAll(func(flag *pflag.Flag) {
		if flag.Changed && c.sources[flag.Name] == fromDefault {
			c.sources[flag.Name] = from
		}
	})
}

// Inherited reports whether a flag has its value from the environment or the profile.
func (c *Connection) Inherited(flag string) bool {
	return c.sources[flag] == fromProfile || c.sources[flag] == fromEnvironment
}

// Profile returns the profile that the command uses.
func (c *Connection) Profile() profile.Profile { return c.profile }

// NamesServers reports whether the user has set --server, by flag, variable or profile.
func (c *Connection) NamesServers() bool {
	return c.sources["server"] != fromDefault || c.Servers != DefaultServers
}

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

func (e *Env) setFromProfile(flags *pflag.FlagSet) error {
	servers := ""
	if flags.Changed("server") {
		e.Conn.trimRoot()
		servers = e.Conn.Servers
	}
	if e.Conn.speaksTLS() { // a profile for the plain port does not fit
		servers = parse.WithPorts(servers, parse.SecurePort)
	}
	chosen, err := profile.Choose(e.profile, servers)
	if err != nil {
		return err
	}
	if servers != "" {
		chosen = chosen.At(servers)
	}
	return e.Conn.apply(chosen, flags)
}

// apply sets the flags that have no value yet from a profile.
func (c *Connection) apply(chosen profile.Profile, flags *pflag.FlagSet) error {
	c.profile = chosen
	defer c.noteSources(flags, fromProfile)
	for _, name := range unsettled(flags, config.ClientFlags) {
		value, ok := chosen.Value(name)
		if !ok {
			continue
		}
		if err := flags.Set(name, value); err != nil {
			return fmt.Errorf("profile %s: %s: %w", chosen.File, name, err)
		}
	}
	return nil
}
