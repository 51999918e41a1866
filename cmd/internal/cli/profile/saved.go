package profile

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/sdk/shared/durable"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// The names in the configuration folder.
const (
	currentFile   = "current"
	savedFolder   = "profiles"
	profileFile   = "profile.yaml"
	tokenFile     = "token"
	authorityFile = "ca.pem"
)

var nameForm = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9._@-]{0,254}$`) })

// CheckName returns an error for a text that cannot be the name of a saved profile.
func CheckName(name string) error {
	if !nameForm().MatchString(name) {
		return fmt.Errorf("%.80q is no name for a profile: use letters, digits and _, and after the first also . @ and -", name)
	}
	return nil
}

func configFolder() (string, error) {
	folder, err := os.UserConfigDir()
	return filepath.Join(folder, "grove"), err
}

// Saved returns the saved profile with a name. The error wraps fs.ErrNotExist if there is none.
func Saved(name string) (Profile, error) {
	folder, err := configFolder()
	if err != nil || CheckName(name) != nil {
		return Profile{}, fs.ErrNotExist
	}
	file := filepath.Join(folder, savedFolder, name, profileFile)
	if _, err := os.Stat(file); err != nil { // a service may have a home folder that it cannot enter
		return Profile{}, fs.ErrNotExist
	}
	p, err := read(file)
	p.Name = name
	return p, err
}

// current returns the default profile, or the zero value. After the user has deleted it, commands fail, because
// they would otherwise turn to another cluster.
func current(folder string) (Profile, error) {
	file := filepath.Join(folder, currentFile)
	name, err := textfile.ReadValue(file)
	if errors.Is(err, fs.ErrNotExist) {
		return Profile{}, nil
	} else if err != nil {
		return Profile{}, fmt.Errorf("profile: %w", err)
	}
	p, err := Saved(name)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("the profile %.80q is gone: run 'grove login HOST' or 'grove profile use NAME', or delete %s", name, file)
	}
	return p, err
}

// savedFor returns the only saved profile that lists some servers, or the zero value.
func savedFor(folder, servers string) (found Profile, err error) {
	entries, _ := os.ReadDir(filepath.Join(folder, savedFolder)) // it is missing before the first login
	var names []string
	for _, entry := range entries {
		if p, err := Saved(entry.Name()); err == nil && p.Serves(servers) {
			found, names = p, append(names, p.Name)
		}
	}
	if len(names) > 1 {
		return Profile{}, fmt.Errorf("the profiles %s all have the server %s: choose one with --profile", strings.Join(names, ", "), servers)
	}
	return found, nil
}

// Save replaces the saved profile with a name, and makes it the one that commands use. It adds the keys for the token
// and for the authority, which is in PEM. Each of the two may be empty.
func Save(name string, values map[string]string, token string, authority []byte) (Profile, error) {
	folder, err := configFolder()
	if err != nil {
		return Profile{}, err
	}
	own := filepath.Join(folder, savedFolder, name)
	if err := os.MkdirAll(own, 0o700); err != nil {
		return Profile{}, err
	}
	p := Profile{Name: name, File: filepath.Join(own, profileFile), Values: maps.Clone(values)}
	if len(authority) > 0 {
		p.Values["tls-ca"] = authorityFile
		if err := durable.WriteFile(filepath.Join(own, authorityFile), authority, 0o600); err != nil {
			return Profile{}, err
		}
	}
	if token != "" {
		p.Values["token"] = "@" + tokenFile
		if err := durable.WriteFile(filepath.Join(own, tokenFile), []byte(token+"\n"), 0o600); err != nil {
			return Profile{}, err
		}
	}
	if err := p.write(); err != nil {
		return Profile{}, err
	}
	return p, SetDefault(name)
}

// SetDefault makes commands use the saved profile with a name.
func SetDefault(name string) error {
	folder, err := configFolder()
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(folder, currentFile), []byte(name+"\n"), 0o600)
}

// Names returns the names of the saved profiles in order, and the name of the default profile or "".
func Names() (names []string, chosen string) {
	folder, err := configFolder()
	if err != nil {
		return nil, ""
	}
	entries, _ := os.ReadDir(filepath.Join(folder, savedFolder)) // both are missing before the first login
	chosen, _ = textfile.ReadValue(filepath.Join(folder, currentFile))
	for _, entry := range entries {
		if _, err := Saved(entry.Name()); !errors.Is(err, fs.ErrNotExist) {
			names = append(names, entry.Name())
		}
	}
	return names, chosen
}

// ReplaceToken replaces the token of a saved profile.
func (p Profile) ReplaceToken(token string) error {
	return durable.WriteFile(filepath.Join(filepath.Dir(p.File), tokenFile), []byte(token+"\n"), 0o600)
}

// RemoveToken removes the token from a saved profile.
func (p Profile) RemoveToken() error {
	p.Values = maps.Clone(p.Values)
	delete(p.Values, "token")
	if err := p.write(); err != nil {
		return err
	}
	if err := os.Remove(filepath.Join(filepath.Dir(p.File), tokenFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (p Profile) write() error {
	text, err := yaml.Marshal(p.Values)
	if err != nil {
		return err
	}
	return durable.WriteFile(p.File, append([]byte("# 'grove login' and 'grove logout' rewrite this file.\n"), text...), 0o600)
}
