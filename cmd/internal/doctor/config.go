package doctor

import (
	"cmp"
	"context"
	"os"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/access/identity"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
	"github.com/grove-coordination/grove/sdk/shared/pemfile"
)

// ContentCheck returns the error that a server would have with some settings and their files. keys is nil if the settings
// name none, or if they cannot be loaded.
type ContentCheck func(ctx context.Context, cfg config.Config, keys *datakey.Keyring) error

// CheckConfig loads and checks a configuration file as a server on this machine would. It checks the machine last, so
// that it also finds the mistakes in the files for another machine.
func CheckConfig(ctx context.Context, found *Findings, file string, checkContents ContentCheck) {
	cfg, err := config.Load(config.Sources{File: file, Environ: os.Environ()})
	if err != nil {
		found.fail("settings", "grove manual configuration", "%w", err)
		return
	}
	keys := checkKeys(ctx, found, &cfg)
	if err := checkContents(ctx, cfg, keys); err != nil {
		found.fail("settings", "grove manual configuration", "%w", err)
	} else if err := cfg.CheckMachine(nil); err != nil {
		found.fail("settings", "correct the setting, or run this on the member's machine as the server's user", "%w", err)
	}
	checkIneffective(found, &cfg)
	checkEtcd(found, &cfg.Etcd, cfg.RequireLogin)
	checkLogins(found, []Probe{{ID: "the server", Vitals: Vitals{Logins: ExamineLogins(&cfg)}}})
	for _, f := range CertificateFiles(&cfg) {
		switch {
		case f.Key == "":
			checkAuthorities(found, f.Setting, f.File, time.Now())
		case f.Setting == "tls.certificate" && cfg.CheckClientTLS() != nil: // checkContents has named the missing key
		default:
			checkCertificate(found, f.Setting, f.File, f.Key, time.Now())
		}
	}
	found.okIfNone("settings", "%s is valid", file)
	found.okIfNone("certificates", "no certificate expires soon")
}

// checkIneffective finds settings that have no effect because of another setting.
func checkIneffective(found *Findings, c *config.Config) {
	secured := c.Listen.ZooKeeperTLS+c.Listen.HTTPTLS != ""
	otherTLS, otherNeed := otherPortsUse(c)
	for _, s := range []struct {
		useless   bool
		key, help string
	}{
		{c.TLS.ClientCA != "" && c.TLS.ClientAuth == "none" && !otherNeed, "tls.client_ca", "set tls.client_auth to want or need"},
		{c.TLS.Certificate != "" && !secured && !otherTLS, "tls.certificate", "set listen.zookeeper_tls"},
		{c.TLS.ClientAuth != "none" && !secured, "tls.client_auth", "set listen.zookeeper_tls"},
		{c.Etcd.Listen == "" && c.Etcd.TLS != "off" && c.Etcd.ClientsFile == "", "etcd.tls", "set etcd.listen"}, // 'grove init' sets both
		{c.Kerberos.Keytab == "" && c.Kerberos.Principal != "", "kerberos.principal", "set kerberos.keytab"},
		{c.NATS.Enabled && c.NATS.URL != "" && c.NATS.Replicated == "true", "nats.replicated", "leave out nats.url, or this key"},
	} {
		if s.useless {
			found.warn("settings", s.help, "%s has no effect", s.key)
		}
	}
	for _, super := range c.Super {
		if err := identity.Check(super); err != nil {
			found.warn("settings", "grove manual access", "auth.super: %w", err)
		}
	}
	users, err := c.SASL.AllUsers()
	if err == nil && c.SASL.UsersFile != "" && len(users) == len(c.SASL.Users) && c.FirstAdmin == "" { // 'grove init' begins with none
		found.warn("settings", "add lines NAME:PASSWORD", "sasl.users_file: %s has no users", c.SASL.UsersFile)
	}
}

// otherPortsUse reports whether the admin port, etcd's port or a frontend's port uses tls.certificate, and tls.client_ca.
func otherPortsUse(c *config.Config) (certificate, authorities bool) {
	etcd := c.Etcd.Listen != ""
	return c.TLS.Admin != "off" || c.FrontendsUseTLS() || etcd && c.Etcd.TLS != "off" && c.Etcd.Certificate == "",
		c.TLS.AdminUsesClientCA() || etcd && c.Etcd.ChecksClients() && c.Etcd.ClientCA == ""
}

// checkEtcd checks who may use the port for etcd's clients.
func checkEtcd(found *Findings, c *config.Etcd, requireLogin bool) {
	if c.Exposed() && !requireLogin {
		warnOfExposedEtcd(found, "")
	}
}

// checkCertificate loads a certificate of the server and checks how long its chain remains valid.
func checkCertificate(found *Findings, key, certificate, keyFile string, now time.Time) {
	pair, err := pemfile.KeyPair(certificate, keyFile)
	if err != nil {
		found.fail("certificates", "correct the files", "%s: %w", key, err)
		return
	}
	first, err := KeyPair(key, &pair)
	if err != nil {
		found.fail("certificates", "correct the files", "%s: %w", key, err)
		return
	}
	checkValidity(found, "", first, now)
}

// checkAuthorities loads a file of authorities and checks how long they remain valid.
func checkAuthorities(found *Findings, key, file string, now time.Time) {
	list, err := pemfile.Certificates(file)
	if err != nil {
		found.fail("certificates", "correct the files", "%s: %w", key, err)
		return
	}
	checkValidity(found, "", Authorities(key, list, now), now)
}

// CertificateFile names a file with certificates that a server uses.
type CertificateFile struct {
	Setting string // the key that names the file
	File    string
	Key     string // the file with the private key; "" for a file of authorities
}

// CertificateFiles lists the certificates and the authorities that a server with this configuration uses.
func CertificateFiles(cfg *config.Config) (files []CertificateFile) {
	add := func(used bool, setting, file, key string) {
		if used && file != "" {
			files = append(files, CertificateFile{setting, file, key})
		}
	}
	tls, nats, secured := &cfg.TLS, &cfg.NATS, cfg.Listen.ZooKeeperTLS+cfg.Listen.HTTPTLS != ""
	otherTLS, otherNeed := otherPortsUse(cfg)
	add(secured || otherTLS, "tls.certificate", tls.Certificate, cmp.Or(tls.Key, tls.Certificate))
	add(secured && tls.ClientAuth != "none" || otherNeed, "tls.client_ca", tls.ClientCA, "")
	add(true, "tls.peer_certificate", tls.PeerCertificate, cmp.Or(tls.PeerKey, tls.PeerCertificate))
	add(tls.PeerCertificate != "", "tls.peer_ca", tls.PeerCA, "")
	add(cfg.Etcd.Listen != "", "etcd.certificate", cfg.Etcd.Certificate, cmp.Or(cfg.Etcd.Key, cfg.Etcd.Certificate))
	add(cfg.Etcd.Listen != "", "etcd.client_ca", cfg.Etcd.ClientCA, "")
	add(nats.Enabled, "nats.tls_cert", nats.TLSCert, cmp.Or(nats.TLSKey, nats.TLSCert))
	add(nats.Enabled, "nats.tls_ca", nats.TLSCA, "")
	return files
}
