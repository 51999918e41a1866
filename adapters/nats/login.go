package nats

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/grove-coordination/grove/sdk/pemfile"
	"github.com/grove-coordination/grove/sdk/textfile"
)

// loginOptions are how the adapter proves who it is to a server that is named, and what it believes of it. The files are
// read again for each connection.
func (s Settings) loginOptions() (list []nats.Option) {
	if s.Credentials != "" {
		list = append(list, nats.UserJWT(s.userJWT, s.sign))
	}
	var chain nats.TLSCertHandler
	if s.TLSCert != "" {
		chain = func() (tls.Certificate, error) { return pemfile.KeyPair(s.TLSCert, s.TLSKey) }
	}
	var believed nats.RootCAsHandler
	if s.TLSCA != "" {
		believed = func() (*x509.CertPool, error) { return pemfile.Authorities(s.TLSCA) }
	}
	if chain != nil || believed != nil {
		list = append(list, nats.ClientTLSConfig(chain, believed))
	}
	return list
}

// userJWT is the user in the file of credentials.
func (s Settings) userJWT() (string, error) {
	text, err := textfile.Read(s.Credentials)
	if err != nil {
		return "", err
	}
	return nkeys.ParseDecoratedJWT([]byte(text + "\n"))
}

// sign proves the user with the seed in the same file.
func (s Settings) sign(nonce []byte) ([]byte, error) {
	text, err := textfile.Read(s.Credentials)
	if err != nil {
		return nil, err
	}
	pair, err := nkeys.ParseDecoratedNKey([]byte(text + "\n"))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.Credentials, err)
	}
	defer pair.Wipe()
	return pair.Sign(nonce)
}

// checkLogin finds files that cannot be read before the adapter uses them, and settings that would have no effect.
func (s Settings) checkLogin() error {
	switch {
	case (s.TLSCert == "") != (s.TLSKey == ""):
		return errors.New("tls_cert: must be set together with tls_key")
	case s.URL == "" && s.TLSCA != "" && s.TLSCert == "":
		return errors.New("tls_ca: without url, it must be set together with tls_cert and tls_key")
	case s.URL != "" && len(s.Users) > 0:
		return errors.New("users: cannot be set together with url")
	case s.URL != "" && s.UsersFile != "":
		return errors.New("users_file: cannot be set together with url: remove it, and the embedded server's tls_cert and tls_key")
	}
	const always, withURL = "", "only be set together with url"
	for _, file := range []struct{ key, path, when string }{
		{"credentials", s.Credentials, withURL}, {"secret", s.Secret, withURL}, {"token", s.Token, withURL}, {"users_file", s.UsersFile, always},
		{"tls_ca", s.TLSCA, always}, {"tls_cert", s.TLSCert, always}, {"tls_key", s.TLSKey, always},
	} {
		if file.path == "" {
			continue
		}
		if file.when == withURL && s.URL == "" {
			return fmt.Errorf("%s: can %s", file.key, file.when)
		}
		if _, err := os.ReadFile(file.path); err != nil {
			return fmt.Errorf("%s: %w", file.key, err)
		}
	}
	return nil
}
