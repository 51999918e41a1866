package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli/profile"
)

// AccountLogin returns the login of --user or --token. The user is "" for a token, and both results are "" without these
// flags.
func (c *Connection) AccountLogin() (user, secret string, err error) {
	switch {
	case c.settingsErr != nil:
		return "", "", c.settingsErr
	case c.user != "" && c.token != "":
		return "", "", UsageError(errors.New("--user and --token are two logins: give only one"))
	case c.token != "":
		secret, err = readToken(c.renewed("token", c.token))
		return "", secret, err
	case c.usable("user", c.user) == "":
		return "", "", nil
	}
	user, secret, err = ReadLogin("--user", c.renewed("user", c.user))
	if err == nil && (user == "" || secret == "") {
		err = UsageError(errors.New("--user takes USER:PASSWORD or @FILE, and --token takes a token"))
	}
	return user, secret, err
}

// renewed returns the value of a flag with a login. If the value is from the profile, it reads the profile again.
func (c *Connection) renewed(flag, value string) string {
	if first, _ := c.profile.Value(flag); c.sources[flag] != fromProfile || value != first {
		return value
	}
	now, _ := c.profile.Reread().Value(flag)
	return cmp.Or(now, value)
}

// hasRenewableLogin reports whether a login comes from a file, in which the user can replace it.
func (c *Connection) hasRenewableLogin() bool {
	isFile := func(value string) bool { return strings.HasPrefix(value, "@") }
	return c.sources["token"] == fromProfile || c.sources["user"] == fromProfile ||
		slices.ContainsFunc([]string{c.token, c.user, c.auth, c.sasl}, isFile)
}

// passwordLogin returns the login for a port that takes a password or a token: that of --user or --token, or else of --auth,
// which NATS does not know. Without these it returns that of --sasl, but only for a port with TLS, because SASL never
// reveals a password. For NATS the profile may have a login of its own.
func (c *Connection) passwordLogin(port Port, secure bool) (user, secret string, err error) {
	var login []byte
	switch own, _ := c.profile.Value(profile.NATSLogin); {
	case port == PortNATS && own != "" && !c.LoginOverrides(profile.NATSLogin):
		return ReadLogin(profile.NATSLogin, own)
	case c.settingsErr != nil || c.user != "" || c.token != "":
		return c.AccountLogin()
	case c.auth != "" && port != PortNATS:
		login, err = ReadSecret("--auth", c.auth)
	case secure && (port != PortNATS || c.sources["sasl"] > fromProfile):
		return ReadLogin("--sasl", c.sasl)
	}
	user, secret, ok := strings.Cut(string(login), ":")
	if !ok {
		return "", "", err
	}
	return user, secret, err
}

// LoginOverrides reports whether --user, --token or --sasl comes from a source that overrides that of a flag, or of a key of
// the profile. That certificate or login must then not widen the login.
func (c *Connection) LoginOverrides(key string) bool {
	from := max(c.sources[key], fromProfile)
	return c.user != "" && c.sources["user"] > from || c.token != "" && c.sources["token"] > from || c.sasl != "" && c.sources["sasl"] > from
}

// ReadLogin returns the user and the password in the value of a flag, which is USER:PASSWORD or @FILE.
func ReadLogin(flag, value string) (user, password string, err error) {
	if err := CheckLogin(flag, value); err != nil {
		return "", "", err
	}
	login, err := ReadSecret(flag, value)
	user, password, _ = strings.Cut(string(login), ":")
	return user, password, err
}

// readToken returns the token in the value of --token.
func readToken(value string) (token string, err error) {
	if token, err = ReadValue("--token", value); err == nil && (token == "" || strings.ContainsAny(token, ": \t\r\n")) {
		err = UsageError(errors.New("--token takes one token or @FILE, and --user takes USER:PASSWORD"))
	}
	return token, err
}

// ReadValue returns the value of a flag, or for @FILE the only line of that file.
func ReadValue(flag, value string) (string, error) {
	name, ok := strings.CutPrefix(value, "@")
	if !ok {
		return value, nil
	}
	value, err := readAgain(name)
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return "", fmt.Errorf("%s: %w", flag, err)
	} else if err != nil {
		return "", UsageError(fmt.Errorf("%s: %w", flag, err))
	}
	return value, nil
}

// rivals lists for each flag with a login the flags that replace it. Otherwise the superuser of a profile would join the
// limited token on a command line.
var rivals = map[string][]string{
	"user": {"token", "auth", "sasl"}, "token": {"user", "auth", "sasl"},
	"auth": {"user", "token", "sasl"}, "sasl": {"user", "token"},
}

// unsettled returns those of some flags that the environment or the profile may still set.
func unsettled(flags *pflag.FlagSet, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return flags.Changed(name) || slices.ContainsFunc(rivals[name], flags.Changed)
	})
}
