package login

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/setup/authority"
	"github.com/grove-coordination/grove/sdk/shared/pemfile"
)

// chooseAuthority returns the authorities by which the user trusts a server that shows a chain of certificates, or none for
// those of the system. It asks the user about one that neither --fingerprint, the former profile nor the system vouches for.
func (l *login) chooseAuthority(ctx context.Context, s *server, chain []*x509.Certificate) ([]*x509.Certificate, error) {
	offered := chain
	if s.report.Directory != nil {
		if authority, err := x509.ParseCertificate(s.report.Directory.Authority); err == nil {
			offered = append(slices.Clone(chain), authority)
		}
	}
	top := offered[len(offered)-1:]
	if l.fingerprint != "" {
		i := slices.IndexFunc(offered, func(c *x509.Certificate) bool { return cli.Fingerprint(c) == l.fingerprint })
		if i < 0 {
			return nil, fmt.Errorf("the authority of the server at %s has the fingerprint %s, and not that of --fingerprint", s.address, cli.Fingerprint(top[0]))
		}
		return offered[i : i+1], nil
	}
	known := l.formerAuthorities()
	if s.verify(chain, known) == nil {
		return known, nil
	}
	if err := s.verify(chain, top); err != nil { // a confirmation would not help
		return nil, cli.AdviseTLS(fmt.Errorf("connect to %s: %w", s.address, err))
	}
	return top, l.confirm(ctx, s, top[0], l.former.Values["tls"] == "true")
}

// formerAuthorities returns the authorities of the former profile, or nil.
func (l *login) formerAuthorities() []*x509.Certificate {
	file, _ := l.former.Value("tls-ca")
	known, _ := pemfile.Certificates(file) // without them the user is asked again
	return known
}

// sharesAuthority reports whether the former profile and a server have only one CA, which Grove has made for a single
// cluster. The server then belongs to the profile's cluster, at any address.
func (l *login) sharesAuthority(s *server) bool {
	known := l.formerAuthorities()
	return len(known) == 1 && len(s.authorities) == 1 && strings.HasPrefix(known[0].Subject.CommonName, authority.MembersName+" ") &&
		bytes.Equal(known[0].RawSubjectPublicKeyInfo, s.authorities[0].RawSubjectPublicKeyInfo)
}

// verify checks a server's chain of certificates against some authorities, or without any against those of the system.
func (s *server) verify(chain, authorities []*x509.Certificate) error {
	host, _, _ := net.SplitHostPort(s.address)
	_, err := chain[0].Verify(x509.VerifyOptions{DNSName: cmp.Or(s.name, host), Roots: poolOf(authorities), Intermediates: poolOf(chain[1:])})
	return err
}

// confirm returns nil if the user trusts an authority. changed says that the profile has trusted another one.
func (l *login) confirm(ctx context.Context, s *server, authority *x509.Certificate, changed bool) error {
	state := "an unknown authority"
	if changed {
		state = "ANOTHER authority than at the last login"
	}
	about := fmt.Sprintf("server at %s has %s, %.80q, with the fingerprint %s", s.address, state, authority.Subject.CommonName, cli.Fingerprint(authority))
	if !l.env.HasTerminal() {
		return fmt.Errorf("the %s: if the operator confirms that, give it with --fingerprint, or give --tls-ca FILE", about)
	}
	answer, err := l.env.Ask(ctx, "The "+about+".\nHas the operator given you the same? [yes/no]: ")
	if err == nil && !strings.EqualFold(answer, "yes") && !strings.EqualFold(answer, "y") {
		err = errors.New("the authority is not confirmed, so no password was sent")
	}
	return err
}

// parseFingerprint returns a fingerprint as cli.Fingerprint writes it. It also takes the line that openssl prints.
func parseFingerprint(text string) (string, error) {
	digits := strings.ToLower(strings.TrimSpace(text[strings.LastIndex(text, "=")+1:]))
	digits = strings.ReplaceAll(strings.TrimPrefix(digits, "sha256:"), ":", "")
	if sum, err := hex.DecodeString(digits); err != nil || len(sum) != sha256.Size {
		return "", fmt.Errorf("--fingerprint: %.100q is no SHA-256 hash of 64 hexadecimal digits", text)
	}
	return digits, nil
}

// poolOf returns a pool of certificates, or nil for none.
func poolOf(certificates []*x509.Certificate) *x509.CertPool {
	if len(certificates) == 0 {
		return nil
	}
	pool := x509.NewCertPool()
	for _, c := range certificates {
		pool.AddCert(c)
	}
	return pool
}

func encodePEM(certificates []*x509.Certificate) (text []byte) {
	for _, c := range certificates {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text
}
