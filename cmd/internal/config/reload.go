package config

import (
	"errors"
	"slices"
	"strings"
)

// reloadable lists the keys that a running server always takes over.
var reloadable = []string{
	"auth.super", "sasl.users", "sasl.users_file", "sasl.ensemble_file", "oidc.providers",
	"kerberos.keytab", "kerberos.principal", "kerberos.remove_host", "kerberos.remove_realm", "kerberos.auth_to_local",
	"tls.certificate", "tls.key", "tls.client_ca", "frontends", "log.level",
	"etcd.certificate", "etcd.key", "etcd.client_ca", "etcd.clients", "etcd.clients_file",
}

// canReload reports whether a server that runs with c can take over the value that a key has in next.
func (c *Config) canReload(key string, next *Config) bool {
	switch {
	case strings.HasPrefix(key, "tls.peer_"):
		return c.TLS.PeerCertificate != "" && next.TLS.PeerCertificate != ""
	case key == "log.audit":
		return c.Log.Audit != "" && next.Log.Audit != ""
	case key == "nats.users", key == "nats.users_file", strings.HasPrefix(key, "nats.tls_"):
		return c.NATS.Embedded() && next.NATS.Embedded()
	}
	return slices.Contains(reloadable, key)
}

// ReloadsFile reports whether a reload of a server that runs with c reads a file again for each setting that names it.
func (c *Config) ReloadsFile(path string) bool {
	naming := slices.DeleteFunc(c.inputFiles(), func(f namedFile) bool { return f.path != path })
	return len(naming) > 0 && !slices.ContainsFunc(naming, func(f namedFile) bool { return !c.canReload(f.setting(), c) })
}

// listedAddress returns the address of this server in cluster.members, or "".
func (c *Config) listedAddress() string {
	if i := slices.IndexFunc(c.Members, func(m Member) bool { return m.ID == c.NodeID }); i >= 0 {
		return c.Members[i].Addr
	}
	return ""
}

// Embedded reports whether the server runs an embedded NATS server.
func (n *NATS) Embedded() bool { return n.Enabled && n.URL == "" }

// Reloaded returns the configuration that is in force when a server that runs with c has read next. needRestart lists the
// changed keys that keep their old values. It is an error if the old and the new values contradict each other.
func (c *Config) Reloaded(next *Config) (merged Config, needRestart []string, err error) {
	merged = *c
	for _, s := range settings {
		switch {
		case s.same(c, next):
		case (s.key == "cluster.members" || s.key == "cluster.join") && len(next.Members) < 2 && c.listedAddress() == next.listedAddress():
			// The lists only say whom to ask at the next start. A list of several members could also move them.
		case c.canReload(s.key, next):
			s.assign(&merged, next)
		default:
			needRestart = append(needRestart, s.key)
		}
	}
	if c.Etcd.listsClients() && !merged.Etcd.listsClients() {
		err = errors.New("without a name, every certificate of the CA may connect; if you want that, restart the server")
		return Config{}, nil, &keyError{key: "etcd.clients", origin: "running server", err: err}
	}
	if key, err := merged.conflict(); err != nil {
		err = errors.New(err.Error() + "; a change of " + strings.Join(needRestart, ", ") + " needs a restart")
		return Config{}, nil, &keyError{key: key, origin: "running server", err: err}
	}
	return merged, needRestart, nil
}
