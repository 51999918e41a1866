// Package certfile keeps a server's TLS certificate up to date with its PEM files, so that a renewal needs no restart.
//
// It has no goroutine: it looks at the files when a handshake asks for the certificate. It does not check expiry or trust.
// Package zookeeper offers it as CertificateFiles.
package certfile
