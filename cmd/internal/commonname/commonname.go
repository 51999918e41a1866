// Package commonname accepts certificates that have their host only in the common name. ZooKeeper does that, and its guide
// makes such certificates; Go looks only at subject alternative names.
package commonname

import (
	"crypto/tls"
	"crypto/x509"
	"net"
)

// Accept makes a configuration accept such certificates of the servers to which it connects. All other checks stay.
//
// The caller that connects must pass the host to VerifyConnection as ServerName, because Go leaves out an IP address there.
// Packages peer and learner do that. Without a host, every certificate is refused.
func Accept(config *tls.Config) {
	incoming := config.Clone()
	config.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return incoming, nil }
	config.InsecureSkipVerify = true // VerifyConnection checks instead
	config.VerifyConnection = func(state tls.ConnectionState) error {
		leaf, options := state.PeerCertificates[0], x509.VerifyOptions{Roots: incoming.RootCAs, Intermediates: x509.NewCertPool()}
		for _, certificate := range state.PeerCertificates[1:] {
			options.Intermediates.AddCert(certificate)
		}
		if _, err := leaf.Verify(options); err != nil {
			return err
		}
		return VerifyHost(leaf, state.ServerName)
	}
}

// VerifyHost returns an error if a certificate does not name a host. The common name counts only if the certificate has no
// alternative names of hosts.
func VerifyHost(certificate *x509.Certificate, host string) error {
	if name := certificate.Subject.CommonName; name != "" && len(certificate.DNSNames)+len(certificate.IPAddresses) == 0 {
		certificate = &x509.Certificate{DNSNames: []string{name}}
		if ip := net.ParseIP(name); ip != nil {
			certificate.IPAddresses = []net.IP{ip}
		}
	}
	return certificate.VerifyHostname(host)
}
