package embedded

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nkeys"

	"github.com/grove-coordination/grove/sdk/textfile"
)

// logins are the clients that the embedded server accepts.
type logins struct {
	users     []*server.User
	nkeys     []*server.NkeyUser
	anonymous string // the user for clients without a login; "" if the server rejects them
}

// CheckUsers returns an error if Users or UsersFile is invalid.
func (c Config) CheckUsers() error {
	_, err := c.logins()
	return err
}

// logins reads the users. If there are none, clients need no login.
func (c Config) logins() (l logins, err error) {
	if c.UsersFile != "" {
		if l, err = readUsers(c.UsersFile); err != nil {
			return l, fmt.Errorf("users_file: %w", err)
		}
	}
	for _, item := range c.Users {
		name, password, _ := strings.Cut(item, ":")
		if name == "" || password == "" {
			return l, errors.New("users: an item is not NAME:PASSWORD") // the item may be a password, so the error leaves it out
		}
		l.users = append(l.users, &server.User{Username: name, Password: password})
	}
	if len(l.users)+len(l.nkeys) == 0 {
		if c.UsersFile != "" {
			return l, fmt.Errorf("users_file: %s has no users", c.UsersFile)
		}
		return anonymousLogin()
	}
	names := make([]string, len(l.users))
	for i, user := range l.users {
		if names[i] = user.Username; slices.Contains(names[:i], user.Username) {
			return l, fmt.Errorf("users: there are two users %q", user.Username)
		}
	}
	return l, nil
}

// anonymousLogin returns a single user for all clients that do not log in. It discards the user's private key.
func anonymousLogin() (l logins, err error) {
	pair, err := nkeys.CreateUser()
	if err != nil {
		return l, fmt.Errorf("embedded server: key: %w", err)
	}
	l.anonymous = publicKey(pair)
	l.nkeys = []*server.NkeyUser{{Nkey: l.anonymous}}
	return l, nil
}

// readUsers reads a file in the format of nats-server's configuration, which may have the blocks authorization and
// no_auth_user.
func readUsers(file string) (l logins, err error) {
	text, err := textfile.Read(file)
	if err != nil {
		return l, err
	}
	var o server.Options
	if err := o.ProcessConfigString(text); err != nil {
		return l, fmt.Errorf("%s: %s", file, strings.ReplaceAll(strings.TrimSpace(err.Error()), "\n", "; "))
	}
	if other := otherOptions(o); other != "" {
		return l, fmt.Errorf("%s: it sets %s: only the users of authorization, and no_auth_user, can be set here", file, other)
	}
	l = logins{users: o.Users, nkeys: o.Nkeys, anonymous: o.NoAuthUser}
	if o.Username != "" {
		l.users = append(l.users, &server.User{Username: o.Username, Password: o.Password})
	}
	if l.anonymous != "" && !slices.ContainsFunc(l.users, func(u *server.User) bool { return u.Username == l.anonymous }) &&
		!slices.ContainsFunc(l.nkeys, func(u *server.NkeyUser) bool { return u.Nkey == l.anonymous }) {
		return l, fmt.Errorf("%s: no_auth_user: there is no user %q", file, l.anonymous)
	}
	return l, nil
}

// otherOptions returns the name of an option that is set and has nothing to do with users, or "".
func otherOptions(o server.Options) string {
	known := []string{"Users", "Nkeys", "NoAuthUser", "Username", "Password", "AuthTimeout", "ConfigFile"}
	value := reflect.ValueOf(o)
	for field := range value.Type().Fields() {
		if field.IsExported() && !slices.Contains(known, field.Name) && !value.FieldByIndex(field.Index).IsZero() {
			return field.Name
		}
	}
	return ""
}
