package config

import (
	"path/filepath"
	"strings"
)

// SecretKeys lists the keys that can have a secret in their value.
var SecretKeys = []string{"sasl.users", "nats.users", "nats.url", "frontends", "data.key_command", "auth.super"}

// OwnPaths returns the files and directories that the settings name for the member. Only the certificates of CAs are public,
// because they may be those of the whole system. The lists can have empty paths.
func (c *Config) OwnPaths() (private, public []string) {
	private = []string{c.DataDir, c.Log.Audit, c.NATS.StoreDir, c.Kubernetes.Account}
	for _, f := range c.inputFiles() {
		if isAuthority(f.key) {
			public = append(public, f.path)
		} else {
			private = append(private, f.path)
		}
	}
	return private, public
}

// OwnPaths is like Config.OwnPaths for Grove's frontends for NATS and etcd. It knows no other program's files.
func (f *Frontend) OwnPaths() (private, public []string) {
	if f.GroveProtocol() == "" {
		return nil, nil
	}
	for _, key := range []string{"store_dir", "users_file", "clients_file", "credentials", "secret", "token", "tls_cert", "tls_key"} {
		private = append(private, f.Text(key))
	}
	return private, []string{f.Text("tls_ca")}
}

func isAuthority(key string) bool {
	return strings.HasSuffix(key, "_ca") || strings.HasSuffix(key, "ca_file")
}

// KeyCommandWords returns the words of data.key_command, which may name files.
func (c *Config) KeyCommandWords() []string {
	return append(splitWords(c.Keys.Command), c.Keys.Command...)
}

// ServiceSecrets returns the paths at which the packages, the units of systemd, the chart and the manual keep secrets and
// backups that no setting names.
func ServiceSecrets() []string {
	paths := []string{
		service.unit, service.unit + ".d", "/var/backups/grove", "/srv/grove-backup",
		"/etc/grove-tls", "/etc/grove-admin", "/etc/grove-super",
	}
	for _, name := range []string{"backup.login", "backup.env", "backup.key", "nightly", "follow.login", "follow.env", "bucket.conf"} {
		paths = append(paths, filepath.Join(filepath.Dir(service.file), name))
	}
	return paths
}
