package credentials

import "github.com/grove-coordination/grove/cmd/internal/config"

// readListed returns etcd's root for each common name that is listed for etcd's port. It returns none if that port has its
// own authorities, because the same name at another port may then be a stranger's.
func readListed(cfg *config.Config) (map[string]string, error) {
	roots := map[string]string{}
	_, _, authorities := cfg.EtcdFiles()
	if cfg.Etcd.Listen == "" || !cfg.Etcd.ChecksClients() || authorities != cfg.TLS.ClientCA {
		return roots, nil
	}
	names, err := cfg.Etcd.AllClients()
	for _, name := range names {
		roots[name] = cfg.Etcd.Root
	}
	return roots, err
}

// ListedFor returns core.Config.ListedFor for a value of etcd.tls. Under want, a login replaces the certificate as it does
// at etcd's port, so a listed gateway does not pass its keys on to its users.
func (s *Store) ListedFor(mode string) func(commonName string, loggedIn bool) string {
	return func(commonName string, loggedIn bool) string {
		if loggedIn && mode == "want" {
			return ""
		}
		return s.Current().listed[commonName]
	}
}

// Unlisted returns the common names that this set lists and the next one does not.
func (s *Set) Unlisted(next *Set) (names []string) {
	for name := range s.listed {
		if next.listed[name] == "" {
			names = append(names, name)
		}
	}
	return names
}
