package config

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

// The range of cluster.election_timeout.
const (
	MinElectionTimeout = 100 * time.Millisecond
	MaxElectionTimeout = 5 * time.Second
)

func parseElectionTimeout(value any) (time.Duration, error) {
	d, err := parse.Duration(value)
	if err == nil && (d < MinElectionTimeout || d > MaxElectionTimeout) {
		err = fmt.Errorf("%v is not between %v and %v", d, MinElectionTimeout, MaxElectionTimeout)
	}
	return d, err
}

// ParseMembers parses a value of cluster.members: a list of ID=HOST:PORT.
func ParseMembers(value any) ([]Member, error) {
	items, err := parse.List(value)
	if err != nil {
		return nil, err
	}
	var out []Member
	ids, addresses := make(map[string]bool), make(map[string]bool)
	for _, item := range items {
		m, err := parseMember(strings.TrimSpace(item))
		if err != nil {
			return nil, err
		}
		if ids[m.ID] || addresses[m.Addr] {
			return nil, fmt.Errorf("%q has the ID or the address of another member", item)
		}
		out, ids[m.ID], addresses[m.Addr] = append(out, m), true, true
	}
	return out, nil
}

func parseMember(item string) (Member, error) {
	id, addr, _ := strings.Cut(item, "=")
	_, err := parse.Name(id)
	host, port, addrErr := parse.HostPort(addr)
	if cmp.Or(err, addrErr) != nil || host == "" || port == 0 {
		return Member{}, fmt.Errorf("%q is not ID=HOST:PORT", item)
	}
	return Member{ID: id, Addr: addr}, nil
}

// storedName returns the name under which the server opens its data folder. That is id, with one exception: a folder can
// have stored the value of a numeric id, such as "8" for 010, and then keeps that name.
func storedName(id, dir string) string {
	stored, err := os.ReadFile(filepath.Join(dir, "node.id"))
	if err != nil {
		return id // the folder is new, or the server reports the error when it opens the folder
	}
	var number any
	if yaml.Unmarshal([]byte(id), &number) == nil && fmt.Sprint(number) == strings.TrimSpace(string(stored)) {
		return fmt.Sprint(number)
	}
	return id
}
