package cluster

import (
	"cmp"
	"crypto/x509"
	"os"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/sdk/pemfile"
)

// checkConfig loads and checks a configuration file as a server on this machine would.
func checkConfig(found *findings, file string) {
	cfg, err := config.Load(config.Sources{File: file, Environ: os.Environ()})
	if err != nil {
		found.fail("settings", "grove manual configuration", "%w", err)
		return
	}
	checkIneffective(found, &cfg)
	for _, pair := range []struct{ key, certificate, file string }{
		{"tls.certificate", cfg.TLS.Certificate, cfg.TLS.Key},
		{"tls.peer_certificate", cfg.TLS.PeerCertificate, cfg.TLS.PeerKey},
	} {
		if pair.certificate != "" {
			checkCertificate(found, pair.key, pair.certificate, cmp.Or(pair.file, pair.certificate), time.Now())
		}
	}
	found.okIfNone("settings", "%s is right", file)
	found.okIfNone("certificates", "no certificate ends soon")
}

// checkIneffective finds settings that have no effect because of another setting.
func checkIneffective(found *findings, c *config.Config) {
	secured := c.Listen.ZooKeeperTLS+c.Listen.HTTPTLS != ""
	for _, s := range []struct {
		useless   bool
		key, help string
	}{
		{c.TLS.ClientCA != "" && c.TLS.ClientAuth == "none", "tls.client_ca", "set tls.client_auth to want or need"},
		{c.TLS.Certificate != "" && !secured, "tls.certificate", "set listen.zookeeper_tls"},
		{c.TLS.ClientAuth != "none" && !secured, "tls.client_auth", "set listen.zookeeper_tls"},
		{c.Kerberos.Keytab == "" && c.Kerberos.Principal != "", "kerberos.principal", "set kerberos.keytab"},
		{c.NATS.Enabled && c.NATS.URL != "" && c.NATS.Replicated == "true", "nats.replicated", "leave out nats.url, or this key"},
	} {
		if s.useless {
			found.warn("settings", s.help, "%s has no effect", s.key)
		}
	}
	if _, err := c.KerberosKeys(); err != nil {
		found.fail("settings", "correct the key, or export the keytab again", "%w", err)
	}
	users, err := c.SASL.AllUsers()
	switch {
	case err != nil:
		found.fail("settings", "correct the file", "%w", err)
	case c.SASL.UsersFile != "" && len(users) == len(c.SASL.Users):
		found.warn("settings", "add lines NAME:PASSWORD", "sasl.users_file: %s has no users", c.SASL.UsersFile)
	}
}

// checkCertificate loads a certificate of the server and checks how long its chain remains valid.
func checkCertificate(found *findings, key, certificate, keyFile string, now time.Time) {
	pair, err := pemfile.KeyPair(certificate, keyFile)
	if err != nil {
		found.fail("certificates", "correct the files", "%s: %w", key, err)
		return
	}
	for _, der := range pair.Certificate {
		parsed, err := x509.ParseCertificate(der)
		if err != nil {
			found.fail("certificates", "correct the files", "%s: %w", key, err)
			return
		}
		checkValidity(found, key, parsed, now)
	}
}

// checkValidity reports a certificate that is not valid now, or expires soon. where names its source.
func checkValidity(found *findings, where string, c *x509.Certificate, now time.Time) {
	const help = "renew it; the server reads the new files by itself"
	switch days := int(c.NotAfter.Sub(now).Hours() / 24); {
	case now.After(c.NotAfter):
		found.fail("certificates", help, "%s: the certificate of %s has ended on %s", where, c.Subject, c.NotAfter.Format(time.DateOnly))
	case now.Before(c.NotBefore):
		found.fail("certificates", "check the clock", "%s: the certificate of %s begins on %s", where, c.Subject, c.NotBefore.Format(time.DateOnly))
	case days < minCertificateDays:
		found.warn("certificates", help, "%s: the certificate of %s ends in %d days", where, c.Subject, days)
	}
}
