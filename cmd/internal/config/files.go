package config

import (
	"io/fs"
	"os"
	"slices"
	"strings"
)

// namedFile is a file that a setting names.
type namedFile struct {
	key, path string
	required  bool // the server or its frontend cannot start without the file
}

// setting returns the key without the part of its value that names the file.
func (f namedFile) setting() string {
	key, _, _ := strings.Cut(f.key, ":")
	return key
}

// inputFiles returns the files that a server can read. A setting without a value has an empty path.
func (c *Config) inputFiles() []namedFile {
	nats, etcd := c.NATS.Enabled, c.Etcd.Listen != ""
	clientCA := c.TLS.ClientAuth != "none" || c.TLS.AdminUsesClientCA() || etcd && c.Etcd.ChecksClients() && c.Etcd.ClientCA == ""
	files := []namedFile{
		{"data.key_file", c.Keys.File, true}, {"auth.first_admin", c.FirstAdmin, true},
		{"sasl.users_file", c.SASL.UsersFile, true}, {"sasl.ensemble_file", c.SASL.EnsembleFile, false},
		{"kerberos.keytab", c.Kerberos.Keytab, true},
		{"tls.certificate", c.TLS.Certificate, true}, {"tls.key", c.TLS.Key, true}, {"tls.client_ca", c.TLS.ClientCA, clientCA},
		{"tls.peer_certificate", c.TLS.PeerCertificate, true}, {"tls.peer_key", c.TLS.PeerKey, true},
		{"tls.peer_ca", c.TLS.PeerCA, true},
		{"etcd.certificate", c.Etcd.Certificate, etcd}, {"etcd.key", c.Etcd.Key, etcd},
		{"etcd.client_ca", c.Etcd.ClientCA, etcd && c.Etcd.ChecksClients()}, {"etcd.clients_file", c.Etcd.ClientsFile, etcd},
		{"nats.users_file", c.NATS.UsersFile, nats}, {"nats.credentials", c.NATS.Credentials, nats},
		{"nats.secret", c.NATS.Secret, nats}, {"nats.token", c.NATS.Token, nats},
		{"nats.tls_ca", c.NATS.TLSCA, nats}, {"nats.tls_cert", c.NATS.TLSCert, nats}, {"nats.tls_key", c.NATS.TLSKey, nats},
	}
	for _, p := range c.Providers {
		files = append(files, namedFile{"oidc.providers: ca_file", p.CAFile, true},
			namedFile{"oidc.providers: token_file", p.TokenFile, true}, namedFile{"oidc.providers: keys_file", p.KeysFile, true})
	}
	return files
}

// Unread lists the settings whose files a check must not read.
type Unread []string

// Has reports whether one of the settings begins with one of the prefixes.
func (u Unread) Has(prefixes ...string) bool {
	return slices.ContainsFunc(u, func(key string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
	})
}

// Unread returns the settings that name a path within assumed, or a pipe, whose content belongs to the server. With any
// assumed path it also returns data.key_command, because that command may need the path.
func (c *Config) Unread(assumed []string) (keys Unread) {
	for _, f := range append(c.inputFiles(), namedFile{key: "data.dir", path: c.DataDir}) {
		info, err := os.Stat(f.path)
		if f.path != "" && (isWithin(f.path, assumed) || err == nil && info.Mode()&fs.ModeNamedPipe != 0) {
			keys = append(keys, f.setting())
		}
	}
	if len(c.Keys.Command) > 0 && len(assumed) > 0 {
		keys = append(keys, "data.key_command")
	}
	return slices.Compact(keys)
}

// Files returns the files that the settings name, and the words of their commands, which may name more files.
func (c *Config) Files() []string {
	files := []string{c.Log.Audit}
	for _, f := range c.inputFiles() {
		files = append(files, f.path)
	}
	args := c.Keys.Command
	for _, f := range c.Frontends {
		args = slices.Concat(args, []string{f.Command}, f.Args)
	}
	return slices.Concat(files, args, splitWords(args))
}

// splitWords returns the words in the arguments of a command, which may be a line for the shell.
func splitWords(args []string) []string {
	return strings.FieldsFunc(strings.Join(args, " "), func(r rune) bool { return strings.ContainsRune(" \t\n\"'=<|;", r) })
}
