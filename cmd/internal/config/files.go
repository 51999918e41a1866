package config

import (
	"slices"
	"strings"
)

// Files returns the files that the settings name, and the words of their commands, which may name more files.
func (c *Config) Files() []string {
	files := []string{
		c.Keys.File, c.FirstAdmin, c.SASL.UsersFile, c.SASL.EnsembleFile, c.Kerberos.Keytab, c.Log.Audit,
		c.TLS.Certificate, c.TLS.Key, c.TLS.ClientCA, c.TLS.PeerCertificate, c.TLS.PeerKey, c.TLS.PeerCA,
		c.Etcd.Certificate, c.Etcd.Key, c.Etcd.ClientCA, c.Etcd.ClientsFile,
		c.NATS.UsersFile, c.NATS.Credentials, c.NATS.Secret, c.NATS.Token, c.NATS.TLSCA, c.NATS.TLSCert, c.NATS.TLSKey,
	}
	for _, p := range c.Providers {
		files = append(files, p.CAFile, p.TokenFile, p.KeysFile)
	}
	args := c.Keys.Command
	for _, f := range c.Frontends {
		args = slices.Concat(args, []string{f.Command}, f.Args)
	}
	words := strings.FieldsFunc(strings.Join(args, " "), func(r rune) bool { return strings.ContainsRune(" \t\n\"'=<|;", r) })
	return slices.Concat(files, args, words)
}
