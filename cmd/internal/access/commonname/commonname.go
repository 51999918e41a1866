// Package commonname accepts certificates that have their host only in the common name. ZooKeeper does that, and its guide
// makes such certificates; Go looks only at subject alternative names.
package commonname

import (
	"crypto/tls"
	"crypto/x509"
	"net"
)

// Verifier returns a function for tls.Config.VerifyConnection that checks the certificate of a server in place of package
// tls. checkHost is VerifyHost to accept such certificates, or x509.Certificate.VerifyHostname to refuse them.
//
// The caller that connects must pass the host to VerifyConnection as ServerName, because Go leaves out an IP address there.
// Packages peer and learner do that. Without a host, every certificate is refused.
func Verifier(authorities *x509.CertPool, checkHost func(*x509.Certificate, string) error) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		leaf, options := state.PeerCertificates[0], x509.VerifyOptions{Roots: authorities, Intermediates: x509.NewCertPool()}
		for _, certificate := range state.PeerCertificates[1:] {
			options.Intermediates.AddCert(certificate)
		}
		_, err := leaf.Verify(options)
		if err == nil {
			err = checkHost(leaf, state.ServerName)
		}
		if err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
		}
		return nil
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
