package etcdexport

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/authpb"
	"golang.org/x/crypto/bcrypt"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// ReadPasswords returns the passwords by user from a file with lines USER:PASSWORD.
func ReadPasswords(file string) (map[string]string, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}
	passwords := map[string]string{}
	for i, line := range strings.Split(text, "\n") {
		user, password, _ := strings.Cut(strings.TrimSuffix(line, "\r"), ":")
		switch {
		case strings.TrimSpace(line) == "":
		case user == "" || password == "":
			return nil, fmt.Errorf("line %d of %s is not USER:PASSWORD", i+1, file)
		case passwords[user] != "":
			return nil, fmt.Errorf("line %d of %s repeats the user %q", i+1, file, user)
		default:
			passwords[user] = password
		}
	}
	return passwords, nil
}

// users has etcd's users and roles, as etcd stores them.
type users struct {
	enabled bool
	byName  map[string]*authpb.User
	roles   map[string]*authpb.Role

	lockedOut []string // they have a hash that etcd cannot check
	changed   []string // they get another password than they have in Grove
}

// convertUsers returns the users and roles that some requests add.
func convertUsers(requests []access.Request, passwords map[string]string) (*users, error) {
	u := &users{byName: map[string]*authpb.User{}, roles: map[string]*authpb.Role{}}
	for _, r := range requests {
		switch name := shortName(r.Name); r.Do {
		case access.EnableKeys:
			u.enabled = true
		case access.AddRole:
			u.roles[name] = &authpb.Role{Name: []byte(name)}
		case access.ChangeRole:
			u.roles[name].KeyPermission = append(u.roles[name].KeyPermission, permissionOf(r.Range))
		case access.AddAccount:
			if err := u.add(name, &r, passwords[name]); err != nil {
				return nil, fmt.Errorf("the password of %q: %w", name, err)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(passwords)) {
		if u.byName[name] == nil {
			return nil, fmt.Errorf("--passwords names %q, which is not one of etcd's enabled users", name)
		}
	}
	if slices.Contains(u.lockedOut, access.RootName) {
		return nil, errors.New("etcd cannot check the password of root, because it was set at Grove: give it with --passwords")
	}
	return u, nil
}

// add adds a user, with its stored hash if the password is "". In etcd, no password matches an empty hash.
func (u *users) add(name string, r *access.Request, password string) (err error) {
	user := &authpb.User{Name: []byte(name), Options: &authpb.UserAddOptions{}}
	for _, role := range r.Roles {
		user.Roles = append(user.Roles, shortName(role))
	}
	slices.Sort(user.Roles) // etcd does a binary search
	u.byName[name] = user
	switch {
	case password != "":
		if r.Password == nil || !r.Password.Matches(password) {
			u.changed = append(u.changed, name)
		}
		user.Password, err = bcrypt.GenerateFromPassword([]byte(password), bcrypt.DefaultCost)
	case r.Password == nil:
		user.Options.NoPassword = true
	case r.Password.IsBcrypt():
		user.Password = []byte(r.Password.Hash)
	default:
		u.lockedOut = append(u.lockedOut, name)
	}
	return err
}

func permissionOf(r *access.Range) *authpb.Permission {
	kind := authpb.Permission_READWRITE
	if perms := sdk.Perm(r.Perms); perms == sdk.PermRead {
		kind = authpb.Permission_READ
	} else if perms&sdk.PermRead == 0 {
		kind = authpb.Permission_WRITE
	}
	return &authpb.Permission{PermType: kind, Key: []byte(r.Start), RangeEnd: []byte(r.End)}
}

func shortName(full string) string {
	_, name, _ := access.SplitKeyName(full)
	return name
}
