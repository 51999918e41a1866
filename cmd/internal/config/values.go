package config

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

var (
	digestForm  = regexp.MustCompile(`^[0-9a-f]{64}$`)
	subjectForm = regexp.MustCompile(`^[^\s.*>\x00-\x1f\x7f]+(\.[^\s.*>\x00-\x1f\x7f]+)*$`)
)

// dataFolder is the path of a folder. One whose name has the blanks or quotes that text drops keeps its data.
func dataFolder(value any) (string, error) {
	s, err := parse.NonEmpty(value)
	given, _ := value.(string)
	if err != nil || given == "" || given == s {
		return s, err
	}
	if _, err := os.Stat(s); err == nil {
		return s, nil
	}
	if _, err := os.Stat(given); err == nil {
		return "", fmt.Errorf("there is a folder %q, and none %q: rename it", given, s)
	}
	return s, nil
}

// ParseMembers parses a value of cluster.members: a list of ID=HOST:PORT.
func ParseMembers(value any) ([]Member, error) {
	items, err := parse.List(value)
	if err != nil {
		return nil, err
	}
	var out []Member
	for _, item := range items {
		m, err := member(strings.TrimSpace(item))
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(out, func(o Member) bool { return o.ID == m.ID || o.Addr == m.Addr }) {
			return nil, fmt.Errorf("%q has the ID or the address of another member", item)
		}
		out = append(out, m)
	}
	return out, nil
}

func member(item string) (Member, error) {
	id, addr, _ := strings.Cut(item, "=")
	_, err := parse.Name(id)
	host, port, addrErr := parse.HostPort(addr)
	if cmp.Or(err, addrErr) != nil || host == "" || port == 0 {
		return Member{}, fmt.Errorf("%q is not ID=HOST:PORT", item)
	}
	return Member{ID: id, Addr: addr}, nil
}

// leastFree is a size that leaves the log room for its next file, which is made whole, and a little more.
func leastFree(value any) (int64, error) {
	const least = 80 << 20
	n, err := parse.Size(value)
	if err == nil && n < least {
		err = fmt.Errorf("must be at least 80MiB, because the log needs that for its next file")
	}
	return n, err
}

// natsURL is a list of server URLs, with commas between them, or nothing.
func natsURL(value any) (string, error) {
	items, err := parse.List(value)
	if err != nil {
		return "", err
	}
	for _, item := range items {
		u, err := url.Parse(item)
		if err != nil || u.Host == "" || !slices.Contains([]string{"nats", "tls", "ws", "wss"}, u.Scheme) {
			return "", errors.New("not a URL such as nats://host:4222") // the value may hold a password
		}
	}
	return strings.Join(items, ","), nil
}

// natsUsers is a list of NAME:PASSWORD. Its errors show none of them.
func natsUsers(value any) ([]string, error) {
	items, err := parse.List(value)
	for i, item := range items {
		if name, password, _ := strings.Cut(item, ":"); err == nil && (name == "" || password == "") {
			err = fmt.Errorf("item %d is not NAME:PASSWORD", i+1)
		}
	}
	return items, err
}

// subject is one or more literal NATS subject tokens.
func subject(value any) (string, error) {
	s, err := parse.Text(value)
	if err == nil && !subjectForm.MatchString(s) {
		err = fmt.Errorf("%q is not a NATS subject, or has wildcards", s)
	}
	if err == nil && (s[0] == '_' || s[0] == '$') {
		err = fmt.Errorf("%q is reserved for NATS, like everything that begins with _ or $", s)
	}
	return s, err
}

func fourLetterWords(value any) ([]string, error) {
	words, err := parse.List(value)
	if err == nil {
		err = zookeeper.CheckWords(words)
	}
	return words, err
}

// The values of memory.limit that are no size.
const (
	MemoryAuto = 0
	MemoryOff  = -1
)

// memoryLimit reads the value of memory.limit.
func memoryLimit(value any) (int64, error) {
	switch s, _ := parse.Text(value); { // size reports what is no text
	case value == nil || value == "":
		return MemoryAuto, nil
	case s == parse.Off || value == false:
		return MemoryOff, nil
	}
	n, err := parse.Size(value)
	if err == nil && n < 64<<20 {
		err = errors.New("must be empty, off, or at least 64MiB")
	}
	return n, err
}
