// Package profile reads and writes the files from which commands take their flags. The user's configuration folder has:
//
//	grove/profile.yaml       the profile that the user has written, if any
//	grove/current            the name of the default profile, which 'grove login' and 'grove profile use' set
//	grove/profiles/NAME/     a profile that 'grove login' has saved
//	  profile.yaml             the flags, and the addresses of the other ports
//	  token                    replaced by each login, so a running command finds the new one
//	  ca.pem                   the authority, unless the system knows it
//
// Only the user can read the saved files, and each is replaced atomically. The package starts no goroutine.
package profile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// A profile has these keys besides the shared flags. Each URL is a list with commas.
const (
	AdminURL  = "admin-url"
	HTTPURL   = "http-url"
	NATSURL   = "nats-url"
	EtcdURL   = "etcd-url"
	NATSLogin = "nats-login"
	Account   = "account" // the user who has logged in, for the next login
)

var ownKeys = []string{AdminURL, HTTPURL, NATSURL, EtcdURL, NATSLogin, Account}

// Profile has the values of one file. The zero value is a profile without any.
type Profile struct {
	Name   string // "" unless 'grove login' has saved it
	File   string
	Values map[string]string

	Doubtful map[string]string // the addresses that At has taken from Values
}

// Choose returns the profile of a command. choice is the value of --profile, and servers that of --server; each may be "".
func Choose(choice, servers string) (Profile, error) {
	if choice == "" {
		return usual(servers)
	}
	if saved, err := Saved(choice); !errors.Is(err, fs.ErrNotExist) {
		return saved, err
	}
	p, err := read(choice)
	if errors.Is(err, fs.ErrNotExist) && CheckName(choice) == nil {
		err = fmt.Errorf("%w, and 'grove login' has saved no profile of this name", err)
	}
	return p, err
}

// usual returns the profile of a command without --profile. A saved profile counts only for its own servers, so that its
// token does not reach another cluster.
func usual(servers string) (Profile, error) {
	folder, err := configFolder()
	if err != nil {
		return Profile{}, nil // the user has no home folder
	}
	p, err := current(folder)
	if err != nil || p.Name != "" && (servers == "" || p.Serves(servers)) {
		return p, err
	}
	if servers != "" {
		if p, err = savedFor(folder, servers); err != nil || p.Name != "" {
			return p, err
		}
	}
	if p, err = read(filepath.Join(folder, profileFile)); errors.Is(err, fs.ErrNotExist) {
		return Profile{}, nil
	}
	return p, err
}

func read(file string) (Profile, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return Profile{}, fmt.Errorf("profile: %w", err)
	}
	p := Profile{File: file}
	var document yaml.Node
	decoder := yaml.NewDecoder(strings.NewReader(text))
	if err = decoder.Decode(&document); err == nil {
		err = parse.NewYAMLBound(len(text)).Prepare(&document)
	}
	if err == nil {
		err = document.Decode(&p.Values)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return Profile{}, fmt.Errorf("profile %s: %s", file, parse.OneLine(err))
	}
	if decoder.Decode(new(yaml.Node)) == nil {
		return Profile{}, fmt.Errorf("profile %s: it has more than one YAML document", file)
	}
	for _, key := range slices.Sorted(maps.Keys(p.Values)) {
		if !slices.Contains(config.ClientFlags, key) && !slices.Contains(ownKeys, key) || key == "profile" {
			return Profile{}, fmt.Errorf("profile %s: unknown key %q: the keys are the flags that 'grove --help' lists, such as server", file, key)
		}
	}
	return p, nil
}

// Reread returns the values that the profile's file has now. It returns p if the file cannot be read again, or names other
// servers, whose logins must not reach the servers of p.
func (p Profile) Reread() Profile {
	if file, err := os.Stat(p.File); err != nil || !file.Mode().IsRegular() {
		return p
	}
	now, err := read(p.File)
	if err != nil || now.Values["server"] != p.Values["server"] {
		return p
	}
	return now
}

// Value returns the value of a key. It resolves a relative file name against the folder of the profile.
func (p Profile) Value(key string) (value string, ok bool) {
	value, ok = p.Values[key]
	prefix := ""
	switch key {
	case "user", "token", "auth", "sasl", NATSLogin:
		if !strings.HasPrefix(value, "@") {
			return value, ok
		}
		prefix, value = "@", value[1:]
	case "tls-ca", "tls-cert", "tls-key":
	default:
		return value, ok
	}
	if value != "" && !filepath.IsAbs(value) {
		value = filepath.Join(filepath.Dir(p.File), value)
	}
	return prefix + value, ok
}

// Serves reports whether the profile lists each of some servers, which commas separate. A host without a port stands for
// the usual ports.
func (p Profile) Serves(servers string) bool {
	list := p.Values["server"]
	own := addresses(parse.WithPorts(list, parse.PlainPort) + "," + parse.WithPorts(list, parse.SecurePort))
	return !slices.ContainsFunc(addresses(servers), func(server string) bool {
		return !slices.Contains(own, addresses(parse.WithPorts(server, parse.PlainPort))[0]) &&
			!slices.Contains(own, addresses(parse.WithPorts(server, parse.SecurePort))[0])
	})
}

// Complete returns a server with the usual port that the profile names for it, or "".
func (p Profile) Complete(server string) string {
	for _, port := range []string{parse.SecurePort, parse.PlainPort} {
		if whole := parse.WithPorts(server, port); slices.Contains(addresses(p.Values["server"]), addresses(whole)[0]) {
			return whole
		}
	}
	return ""
}

// addresses splits a list of addresses, and gives each its usual spelling.
func addresses(list string) (all []string) {
	for address := range strings.SplitSeq(strings.ToLower(list), ",") {
		address = strings.TrimSpace(address)
		if port, ok := strings.CutPrefix(address, "localhost:"); ok {
			address = "127.0.0.1:" + port
		}
		all = append(all, address)
	}
	return all
}

// At returns the profile for a command that names its servers itself. If those are not the profile's, the result lacks the
// addresses of the other ports, which may belong to another cluster.
func (p Profile) At(servers string) Profile {
	if p.Values["server"] == "" || p.Serves(servers) {
		return p
	}
	p.Values, p.Doubtful = maps.Clone(p.Values), make(map[string]string)
	for _, key := range []string{"admin", AdminURL, HTTPURL, NATSURL, EtcdURL} {
		p.Doubtful[key] = p.Values[key]
		delete(p.Values, key)
	}
	return p
}
