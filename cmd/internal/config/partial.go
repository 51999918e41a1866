package config

import (
	"slices"
	"strings"
)

// LoadDirAndName reads only data.dir and node.id, from a file and the environment.
func LoadDirAndName(file string, environ []string) (dir, name string, err error) {
	_, c, err := loadOnly(file, environ, "data.dir", "node.id")
	if err != nil {
		return "", "", err
	}
	return c.DataDir, storedName(c.NodeID, c.DataDir), nil
}

// LoadMembers reads only cluster.members. It returns nil if cluster.join is set, because the list then has no other member.
func LoadMembers(file string, environ []string) ([]Member, error) {
	_, c, err := loadOnly(file, environ, "cluster.members", "cluster.join")
	if err != nil || len(c.Cluster.Join) > 0 {
		return nil, err
	}
	return c.Members, nil
}

// LoadJoin returns cluster.join from the environment, and from a file unless its name is "".
func LoadJoin(file string, environ []string) ([]string, error) {
	_, c, err := loadOnly(file, environ, "cluster.join")
	return c.Cluster.Join, err
}

// loadOnly reads the settings whose keys have one of the prefixes: from the environment, and from a file unless its name is
// "". The other settings keep their defaults, because they may be valid only with the server's flags.
func loadOnly(file string, environ []string, prefixes ...string) (*loader, Config, error) {
	l, err := newLoader()
	if err == nil && file != "" {
		err = l.readFile(file)
	}
	if err != nil {
		return nil, Config{}, err
	}
	c := Default()
	for _, prefix := range prefixes {
		name := envPrefix + strings.ToUpper(strings.ReplaceAll(prefix, ".", "__"))
		isOther := func(variable string) bool { return !strings.HasPrefix(variable, name) }
		if err := l.readEnviron(slices.DeleteFunc(slices.Clone(environ), isOther)); err != nil {
			return nil, Config{}, err
		}
		for _, s := range settings {
			if !strings.HasPrefix(s.key, prefix) {
				continue
			}
			if err := s.set(&c, l.values.Get(s.key)); err != nil {
				return nil, Config{}, &keyError{key: s.key, origin: l.origin[s.key], err: err}
			}
		}
	}
	return l, c, nil
}
