package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/adapters/zookeeper/kerberos"
	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk/textfile"
)

// SASL says who may log in by DIGEST-MD5.
type SASL struct {
	Users     []sasl.User
	UsersFile string // more of them, one name:password a line; "" for none

	EnsembleFile string // name:password of a learner of the ZooKeeper ensemble that the cluster follows; "" for none

	AllowFailed bool // clients continue without an identity after a failed login
}

// EnsembleLogin reads as whom this node logs in at the quorum ports of an ensemble; without a name for none.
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

// AllUsers is all who may log in.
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
	for _, user := range more {
		if slices.ContainsFunc(s.Users, func(u sasl.User) bool { return u.Name == user.Name }) {
			return nil, fmt.Errorf("sasl.users_file: user %q is in sasl.users too", user.Name)
		}
	}
	return slices.Concat(s.Users, more), nil
}

// saslUsers is a list of name:password. Its errors show none of it.
func saslUsers(value any) ([]sasl.User, error) {
	items, err := parse.List(value)
	if err != nil {
		return nil, err
	}
	return sasl.ParseUsers(items)
}

// schemes is a list of what a client can prove.
func schemes(value any) ([]string, error) {
	items, err := parse.List(value)
	for _, item := range items {
		if !slices.Contains(zookeeper.Schemes(), item) {
			return nil, fmt.Errorf("%q is none of %s", item, strings.Join(zookeeper.Schemes(), ", "))
		}
	}
	return items, err
}

// frameSize is a size that a request may have.
func frameSize(value any) (int, error) {
	n, err := parse.Size(value)
	switch {
	case err != nil:
		return 0, err
	case n < 1<<10 || n > zookeeper.MaxFrameLimit:
		return 0, errors.New("must be between 1KiB and 8MiB")
	}
	return int(n), nil
}

// KerberosKeys are those for clients that log in by Kerberos; nil without a keytab.
func (c *Config) KerberosKeys() (*kerberos.Server, error) {
	if c.Kerberos.Keytab == "" {
		return nil, nil
	}
	return kerberos.New(c.Kerberos)
}
