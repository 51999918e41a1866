package zookeeper

import (
	"crypto/tls"
	"log/slog"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/x500"
	"github.com/grove-coordination/grove/sdk/pemfile"
)

// CertificateFiles reads a certificate chain and its key, both PEM, and returns a function for tls.Config.GetCertificate.
// The function reads the files again when they have changed. While that fails, as when only one of them was replaced so
// far, it returns the last good pair and logs the reason. The error is that of the first reading.
func CertificateFiles(certFile, keyFile string, log *slog.Logger) (func(*tls.ClientHelloInfo) (*tls.Certificate, error), error) {
	files, err := pemfile.NewReloader(certFile, keyFile, log.With("room", "adapters/zookeeper"))
	if err != nil {
		return nil, err
	}
	return func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return files.Certificate(), nil }, nil
}

// Subject returns the name in a client certificate as ACLs of the scheme x509 have it, or "" if the certificate has none.
func Subject(rawSubject []byte) string { return x500.Name(rawSubject) }
