package clusterdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/cmd/internal/setup/authority"
	"github.com/grove-coordination/grove/sdk/shared/pemfile"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// A new cluster has these users.
const (
	Superuser  = "admin"      // has an account, and a certificate for the admin port
	Subscriber = "subscriber" // has only a password for NATS
)

// The package comment explains these folders and files.
const (
	authorityDir = "authority"
	membersDir   = "members"
	usersDir     = "users"

	lockFile            = authorityDir + "/lock"
	rosterFile          = authorityDir + "/members.yaml"
	memberAuthorityFile = authorityDir + "/members.key"
	clientAuthorityFile = authorityDir + "/clients.key"
	rotationFile        = authorityDir + "/rotation"

	firstAdminFile = "first-admin.json"
	saslUsersFile  = "users"
	natsUsersFile  = "nats-users.conf"
	etcdFile       = "etcd-clients"
	authorityFile  = "ca.pem"
	clientsCAFile  = "clients-ca.pem"
	configFile     = "koanf.yaml"
	memberFile     = "member.pem"
	clientFile     = "client.pem"
	loginFile      = "login"
	natsLoginFile  = "nats.login"
	profileFile    = "profile.yaml"
)

// Options says where the folder is, and when new certificates begin and end.
type Options struct {
	Dir        string
	Now, Until time.Time
	Etcd       bool     // Create gives the members a port for etcd's clients
	Settings   Settings // Create applies them
}

// Folder holds the content of a cluster's folder while a command changes it.
type Folder struct {
	opts  Options
	files files

	members              roster
	memberCAs, clientCAs authorities
	stage                authority.Stage // the last one; Drop outside a rotation
	firstAdmin           []byte          // the content of firstAdminFile; nil for none
	sasl, nats           passwordFile
	etcd                 etcdClients
	voterLists           [][]config.Member // the content of votersFile
	votersSince          time.Time         // voterLists lacks the lists before this time; zero: it has all

	warnings []string
}

func (f *Folder) warn(format string, args ...any) {
	f.warnings = append(f.warnings, fmt.Sprintf(format, args...))
}

// Warnings returns what the operator must know about the changes so far.
func (f *Folder) Warnings() []string { return f.warnings }

// Create writes the folder of a new cluster, with members given as [ID=]HOST[:PORT]. The folder must be missing or empty.
func Create(opts Options, members []string) (_ []Member, err error) {
	f := &Folder{opts: opts, files: files{dir: opts.Dir}, sasl: newSASLUsers(), nats: newNATSUsers(), etcd: firstEtcdClients}
	entries, err := os.ReadDir(opts.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != "lost+found" }) {
		return nil, fmt.Errorf("%s is not empty, and stays as it is: choose another directory with --dir", opts.Dir)
	}
	if err := f.found(members); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(opts.Dir, folderMode); err != nil {
		return nil, err
	}
	if err := os.Mkdir(f.files.path(authorityDir), folderMode); err != nil { // fails if another command was faster
		return nil, err
	}
	if _, err := f.write(); err != nil {
		for _, made := range []string{authorityDir, membersDir, usersDir, KeyFile} {
			_ = os.RemoveAll(f.files.path(made))
		}
		return nil, err
	}
	return f.members, nil
}

// found fills an empty Folder with authorities, members and the first users.
func (f *Folder) found(members []string) error {
	f.stage = authority.Drop
	if err := errors.Join(f.NewMemberAuthority(), f.NewClientAuthority(), f.addFirstAdmin()); err != nil {
		return err
	}
	if err := f.addFounders(members); err != nil {
		return err
	}
	if err := f.Configure(f.opts.Settings); err != nil {
		return err
	}
	return errors.Join(f.AddClient(Superuser), f.AddUser(Subscriber, Login{NATS: true}))
}

// Change reads an existing folder, calls change, and writes the result if change succeeds. It returns the files for members
// and users that have got a new content, with slashes and relative to the folder.
func Change(opts Options, change func(*Folder) error) (written []string, err error) {
	f := &Folder{opts: opts, files: files{dir: opts.Dir}}
	lock := f.files.path(lockFile)
	held, err := os.OpenFile(lock, os.O_CREATE|os.O_EXCL|os.O_WRONLY, secretMode)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%s has no directory %s: name the directory that 'grove init' wrote with --dir", opts.Dir, authorityDir)
	case errors.Is(err, fs.ErrExist):
		return nil, fmt.Errorf("another command is changing the directory; if none runs, delete %s", lock)
	case err != nil:
		return nil, err
	}
	defer func() { err = errors.Join(err, held.Close(), os.Remove(lock)) }()
	if err := f.read(); err != nil {
		return nil, err
	}
	if err := change(f); err != nil {
		return nil, err
	}
	if !f.files.exists(path.Join(authorityDir, votersFile)) { // then the members' lists may be outdated
		if err := f.updateLists(f.members); err != nil {
			return nil, err
		}
	}
	written, err = f.write()
	return slices.DeleteFunc(written, func(name string) bool { return path.Dir(name) == authorityDir }), err
}

// read loads the folder authority.
func (f *Folder) read() (err error) {
	if err := f.readAuthorities(); err != nil {
		return err
	}
	if f.members, err = readRoster(f.files.path(rosterFile)); err != nil {
		return err
	}
	if err := errors.Join(f.readFirstAdmin(), f.readVoters()); err != nil {
		return err
	}
	saslText, err := textfile.Read(f.files.path(path.Join(authorityDir, saslUsersFile)))
	if err != nil {
		return err
	}
	natsText, err := textfile.Read(f.files.path(path.Join(authorityDir, natsUsersFile)))
	if err != nil {
		return err
	}
	f.sasl, f.nats = &saslUsers{saslText}, &natsUsers{natsText}
	for _, kind := range f.passwordKinds() {
		if _, err := kind.users.names(); err != nil {
			return fmt.Errorf("%s: %w", kind.original, err)
		}
	}
	if file := path.Join(authorityDir, etcdFile); f.members.hasEtcd() || f.files.exists(file) {
		f.etcd, err = readEtcdClients(f.files.path(file))
	}
	return err
}

func readAuthority(file string) (*authority.Authority, error) {
	pair, err := pemfile.KeyPair(file, file)
	if err != nil {
		return nil, err
	}
	a, err := authority.FromPair(pair)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return a, nil
}

// readRoster reads and checks the list of members, which the operator may have edited.
func readRoster(file string) (members roster, err error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}
	if err := yaml.Unmarshal([]byte(text), &members); err != nil {
		return nil, fmt.Errorf("%s: %s", file, parse.OneLine(err))
	}
	if len(members) == 0 {
		return nil, fmt.Errorf("%s has no members", file)
	}
	for i, m := range members {
		if err = checkName(m.ID); err == nil {
			members[i].Host, err = parseHost(m.Host)
		}
		members[i].Names = nil
		if err == nil {
			err = members[i].addNames(m.Names)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: member %d: %w", file, i+1, err)
		}
	}
	return members, nil
}

func (f *Folder) write() ([]string, error) {
	if err := f.plan(); err != nil {
		return nil, err
	}
	return f.files.write()
}

// plan orders the changes: the directory authority, then the new credentials, and then the files that are derived from both.
// The list of members comes last, so that the operator can repeat a command that was interrupted.
func (f *Folder) plan() error {
	credentials := f.files.pending
	f.files.pending = nil
	if err := f.putOriginals(); err != nil {
		return err
	}
	f.files.pending = append(f.files.pending, credentials...)
	if err := f.putDerived(); err != nil {
		return err
	}
	f.putVoters()
	list, err := yaml.Marshal(f.members)
	f.files.put(rosterFile, list, publicMode)
	return err
}

func (f *Folder) putOriginals() error {
	err := f.putAuthorities()
	if f.firstAdmin != nil {
		f.files.put(path.Join(authorityDir, firstAdminFile), f.firstAdmin, secretMode)
	}
	f.files.put(path.Join(authorityDir, saslUsersFile), f.sasl.bytes(), secretMode)
	f.files.put(path.Join(authorityDir, natsUsersFile), f.nats.bytes(), secretMode)
	if f.etcd != "" {
		f.files.put(path.Join(authorityDir, etcdFile), []byte(f.etcd), publicMode)
	}
	return err
}

func (f *Folder) putDerived() error {
	if err := f.putJobs(); err != nil { // first, because it reads the former ca.pem of the superuser
		return err
	}
	for _, m := range f.members {
		f.files.put(memberPath(m.ID, authorityFile), f.memberCAs.trusted(), publicMode)
		f.files.put(memberPath(m.ID, clientsCAFile), f.clientCAs.trusted(), publicMode)
		f.files.put(memberPath(m.ID, saslUsersFile), f.sasl.bytes(), secretMode)
		f.files.put(memberPath(m.ID, natsUsersFile), f.nats.bytes(), secretMode)
		if f.firstAdmin != nil {
			f.files.put(memberPath(m.ID, firstAdminFile), f.firstAdmin, secretMode)
		}
		if f.etcd != "" {
			f.files.put(memberPath(m.ID, etcdFile), []byte(f.etcd), publicMode)
		}
	}
	natsURLs := f.natsURLs()
	users, err := f.files.subfolders(usersDir)
	for _, name := range users {
		has := func(file string) bool { return f.files.exists(userPath(name, file)) }
		if f.hasCredentials(name) {
			f.files.put(userPath(name, authorityFile), f.memberCAs.trusted(), publicMode)
			f.files.put(userPath(name, profileFile), profileText(f.members, natsURLs, f.isAccount(name), has), publicMode)
		}
	}
	return err
}

func (f *Folder) hasCredentials(user string) bool {
	has := func(file string) bool { return f.files.exists(userPath(user, file)) }
	return has(clientFile) || has(loginFile) || has(natsLoginFile)
}

func memberPath(id, file string) string { return path.Join(membersDir, id, file) }

func userPath(name, file string) string { return path.Join(usersDir, name, file) }

// ConfigPath returns the path of a member's configuration below the folder, with slashes.
func ConfigPath(id string) string { return memberPath(id, configFile) }

// ProfilePath returns the path of a user's profile below the folder, with slashes.
func ProfilePath(name string) string { return userPath(name, profileFile) }

// CertificatePaths returns the paths of a user's authority and certificate below the folder, with slashes.
func CertificatePaths(name string) (authority, certificate string) {
	return userPath(name, authorityFile), userPath(name, clientFile)
}

// LoginPath returns the path of a user's name and password below the folder, with slashes.
func LoginPath(name string) string { return userPath(name, loginFile) }
