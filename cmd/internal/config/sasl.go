package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper/kerberos"
	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// EnsembleLogin reads the user with which the server logs in at the quorum ports of a ZooKeeper ensemble. Without a file
// it returns a user with an empty name.
func (s SASL) EnsembleLogin() (sasl.User, error) {
	if s.EnsembleFile == "" {
		return sasl.User{}, nil
	}
	text, err := textfile.Read(s.EnsembleFile)
	if err != nil {
		return sasl.User{}, fmt.Errorf("sasl.ensemble_file: %w", err)
	}
	users, err := sasl.ParseUsers(strings.Split(text, "\n"))
	if err != nil || len(users) != 1 {
		return sasl.User{}, fmt.Errorf("sasl.ensemble_file: %s does not have one line NAME:PASSWORD", s.EnsembleFile)
	}
	return users[0], nil
}

// AllUsers returns the users of sasl.users and of sasl.users_file. It reads the file at each call.
func (s SASL) AllUsers() ([]sasl.User, error) {
	if s.UsersFile == "" {
		return s.Users, nil
	}
	text, err := textfile.Read(s.UsersFile)
	if err != nil {
		return nil, fmt.Errorf("sasl.users_file: %w", err)
	}
	more, err := sasl.ParseUsers(strings.Split(text, "\n"))
	if err != nil {
		return nil, fmt.Errorf("sasl.users_file: %s: %w", s.UsersFile, err)
	}
	listed := make(map[string]bool, len(s.Users))
	for _, user := range s.Users {
		listed[user.Name] = true
	}
	for _, user := range more {
		if listed[user.Name] {
			return nil, fmt.Errorf("sasl.users_file: user %q is in sasl.users too", user.Name)
		}
	}
	return slices.Concat(s.Users, more), nil
}

// parseSASLUsers parses a list of NAME:PASSWORD. Its errors never quote a password.
func parseSASLUsers(value any) ([]sasl.User, error) {
	items, err := parse.List(value)
	if err != nil {
		return nil, err
	}
	return sasl.ParseUsers(items)
}

// KerberosKeys reads the keytab for clients that log in by Kerberos. It returns nil if there is no keytab.
func (c *Config) KerberosKeys() (*kerberos.Server, error) {
	if c.Kerberos.Keytab == "" {
		return nil, nil
	}
	return kerberos.New(c.Kerberos)
}
