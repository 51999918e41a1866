package embedded

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// logins are the clients that the embedded server accepts.
type logins struct {
	users     map[string]*server.User // by name
	nkeys     map[string]*server.User // by public key, which is their Username too
	anonymous *server.User            // for clients without a login; nil if the server rejects them
}

// revokes reports whether a client of the named user loses its login when next replaces l.
func (l *logins) revokes(next *logins, name string) bool {
	isAnonymous := func(in *logins) bool { return in.anonymous != nil && in.anonymous.Username == name }
	return !reflect.DeepEqual(l.users[name], next.users[name]) && l.users[name] != nil ||
		!reflect.DeepEqual(l.nkeys[name], next.nkeys[name]) && l.nkeys[name] != nil ||
		isAnonymous(l) && !isAnonymous(next)
}

// logins reads the users. If there are none, clients need no login, unless RequireLogin is set.
func (c Config) logins() (l logins, err error) {
	var o server.Options
	if c.UsersFile != "" {
		if o, err = readUsers(c.UsersFile); err != nil {
			return l, fmt.Errorf("users_file: %w", err)
		}
	}
	if c.RequireLogin && o.NoAuthUser != "" {
		return l, fmt.Errorf("users_file: %s: no_auth_user contradicts auth.require_login", c.UsersFile)
	}
	for _, item := range c.Users {
		name, password, _ := strings.Cut(item, ":")
		if name == "" || password == "" {
			return l, errors.New("users: an item is not NAME:PASSWORD") // the item may be a password, so the error leaves it out
		}
		o.Users = append(o.Users, &server.User{Username: name, Password: password})
	}
	if len(o.Users)+len(o.Nkeys) == 0 {
		if c.UsersFile != "" {
			return l, fmt.Errorf("users_file: %s has no users", c.UsersFile)
		}
		if !c.RequireLogin {
			l.anonymous = &server.User{Username: "anonymous"}
		}
		return l, nil
	}
	l = logins{users: make(map[string]*server.User), nkeys: make(map[string]*server.User)}
	for _, user := range o.Users {
		if l.users[user.Username] != nil {
			return l, fmt.Errorf("users: there are two users %q", user.Username)
		}
		l.users[user.Username] = user
	}
	for _, user := range o.Nkeys {
		l.nkeys[user.Nkey] = &server.User{Username: user.Nkey, Permissions: user.Permissions, AllowedConnectionTypes: user.AllowedConnectionTypes}
	}
	if o.NoAuthUser != "" {
		l.anonymous = cmp.Or(l.nkeys[o.NoAuthUser], l.users[o.NoAuthUser])
	}
	return l, nil
}

// readUsers reads a file in the format of nats-server's configuration, which may have the blocks authorization and
// no_auth_user.
func readUsers(file string) (o server.Options, err error) {
	text, err := textfile.Read(file)
	if err != nil {
		return o, err
	}
	if err := o.ProcessConfigString(text); err != nil {
		return o, fmt.Errorf("%s: %s", file, strings.ReplaceAll(strings.TrimSpace(err.Error()), "\n", "; "))
	}
	if other := otherOptions(o); other != "" {
		return o, fmt.Errorf("%s: it sets %s: only the users of authorization, and no_auth_user, can be set here", file, other)
	}
	for _, user := range o.Users {
		if user.Permissions, err = exact(user.Permissions); err != nil {
			return o, fmt.Errorf("%s: user %q: %w", file, user.Username, err)
		}
	}
	for _, user := range o.Nkeys {
		if user.Permissions, err = exact(user.Permissions); err != nil {
			return o, fmt.Errorf("%s: user %q: %w", file, user.Nkey, err)
		}
	}
	if o.Username != "" {
		o.Users = append(o.Users, &server.User{Username: o.Username, Password: o.Password})
	}
	if name := o.NoAuthUser; name != "" && !slices.ContainsFunc(o.Users, func(u *server.User) bool { return u.Username == name }) &&
		!slices.ContainsFunc(o.Nkeys, func(u *server.NkeyUser) bool { return u.Nkey == name }) {
		return o, fmt.Errorf("%s: no_auth_user: there is no user %q", file, name)
	}
	return o, nil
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
