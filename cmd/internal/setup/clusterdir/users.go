package clusterdir

import (
	"crypto/rand"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
)

// Login says which password a user gets.
type Login struct {
	NATS    bool // for NATS, and not for ZooKeeper's protocol and HTTP
	Replace bool // the user has such a password, and gets a new one
}

// passwordKind connects a file of users with the file in which one user gets the password.
type passwordKind struct {
	users    passwordFile
	original string // the path of the file of users, for messages
	login    string
}

// passwordKinds returns the kind for ZooKeeper's protocol and HTTP, and then the one for NATS.
func (f *Folder) passwordKinds() [2]passwordKind {
	return [2]passwordKind{
		{f.sasl, f.files.path(path.Join(authorityDir, saslUsersFile)), loginFile},
		{f.nats, f.files.path(path.Join(authorityDir, natsUsersFile)), natsLoginFile},
	}
}

func (k passwordKind) has(name string) bool {
	names, _ := k.users.names() // Folder.read has checked the file
	return slices.Contains(names, name)
}

// AddUser gives a user a random password.
func (f *Folder) AddUser(name string, login Login) error {
	if err := f.checkUserName(name); err != nil {
		return err
	}
	kind := f.passwordKinds()[0]
	if login.NATS {
		kind = f.passwordKinds()[1]
	}
	switch exists := kind.has(name); {
	case name == "super" && !login.NATS:
		return errors.New("a user named super would be a superuser, as in ZooKeeper: choose another name")
	case f.isAccount(name) && !login.NATS:
		return fmt.Errorf("the cluster already has the user %s as an account: 'grove user password %[1]s' makes a new password", name)
	case exists && !login.Replace:
		return fmt.Errorf("%s already has the user %s: --replace makes a new password", kind.original, name)
	case !exists && login.Replace:
		return fmt.Errorf("%s has no user %s", kind.original, name)
	}
	password := rand.Text()
	if err := kind.users.set(name, password); err != nil {
		return fmt.Errorf("%s: %w", kind.original, err)
	}
	f.files.put(userPath(name, kind.login), []byte(name+":"+password+"\n"), secretMode)
	return nil
}

// RemoveUser deletes the passwords and the folder of a user, and takes it off the list of etcd's clients. It reports whether
// that folder had a certificate, which the members' other ports still accept.
func (f *Folder) RemoveUser(name string) (certified bool, err error) {
	if err := f.checkUserName(name); err != nil {
		return false, err
	}
	if f.isAccount(name) {
		return false, fmt.Errorf("%s is the superuser, and an account: 'grove user password' and 'grove user remove' change it", name)
	} else if name == Superuser {
		return false, fmt.Errorf("%s is the superuser: 'grove init add-user %[1]s --replace' makes a new password", name)
	}
	certified = f.files.exists(userPath(name, clientFile))
	listed, err := f.removeEtcdClient(name)
	if err != nil {
		return false, err
	}
	known := certified || listed
	for _, kind := range f.passwordKinds() {
		if !kind.has(name) {
			continue
		}
		if known, err = true, kind.users.remove(name); err != nil {
			return false, fmt.Errorf("%s: %w", kind.original, err)
		}
	}
	if !known {
		return false, fmt.Errorf("there is no user %s", name)
	}
	for _, file := range []string{clientFile, loginFile, natsLoginFile, authorityFile, profileFile} {
		f.files.remove(userPath(name, file))
	}
	return certified, nil
}

// checkUserName also refuses a name whose folder would be that of another user on a file system that ignores case.
func (f *Folder) checkUserName(name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	users, err := f.files.subfolders(usersDir)
	for _, other := range users {
		if other != name && strings.EqualFold(other, name) {
			return fmt.Errorf("%s differs only in case from the user %s", name, other)
		}
	}
	return err
}
