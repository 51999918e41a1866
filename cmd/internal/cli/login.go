package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/sdk/textfile"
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
		secret, err = readToken(c.token)
		return "", secret, err
	case c.user == "":
		return "", "", nil
	}
	login, err := ReadSecret("--user", c.user)
	user, secret, _ = strings.Cut(string(login), ":")
	if err == nil && (user == "" || secret == "") {
		err = UsageError(errors.New("--user takes USER:PASSWORD or @FILE, and --token takes a token"))
	}
	return user, secret, err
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
	value, err := textfile.ReadValue(name)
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
	"user": {"token", "auth", "sasl"}, "token": {"user", "auth", "sasl"}, "auth": {"user", "token"}, "sasl": {"user", "token"},
}

// unsettled returns those of some flags that the environment or the profile may still set.
func unsettled(flags *pflag.FlagSet, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return flags.Changed(name) || slices.ContainsFunc(rivals[name], flags.Changed)
	})
}
