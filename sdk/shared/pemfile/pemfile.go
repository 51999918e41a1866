// Package pemfile reads certificates and keys from PEM files that people put together.
//
// The standard library skips the certificates that it cannot read, and nobody learns that an authority is missing. This
// package reads every certificate, or returns an error.
package pemfile

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"strings"

	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// Authorities returns all certificates of a file. It is an error if there is none, or if one of them cannot be read.
func Authorities(file string) (*x509.CertPool, error) {
	certificates, err := Certificates(file)
	if err != nil {
		return nil, err
	}
	return poolOf(certificates), nil
}

func poolOf(certificates []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, certificate := range certificates {
		pool.AddCert(certificate)
	}
	return pool
}

// Certificates is Authorities with the result as a list, in the order of the file.
func Certificates(file string) ([]*x509.Certificate, error) {
	blocks, err := read(file, "CERTIFICATE")
	if err != nil {
		return nil, err
	}
	certificates := make([]*x509.Certificate, len(blocks))
	for i, block := range blocks {
		if certificates[i], err = x509.ParseCertificate(block.Bytes); err != nil {
			return nil, fmt.Errorf("%s: certificate %d: %w", file, i+1, err)
		}
	}
	return certificates, nil
}

// KeyPair returns the certificate chain of one file with the key of another, or of the same. The certificate that belongs to
// the key must be the first of the chain.
func KeyPair(certFile, keyFile string) (tls.Certificate, error) {
	blocks, err := read(certFile, "CERTIFICATE")
	if err != nil {
		return tls.Certificate{}, err
	}
	keys, err := read(keyFile, "PRIVATE KEY")
	if err != nil {
		return tls.Certificate{}, err
	}
	if key := keys[0]; key.Type == "ENCRYPTED PRIVATE KEY" || key.Headers["DEK-Info"] != "" {
		return tls.Certificate{}, fmt.Errorf("%[1]s: the private key is encrypted: decrypt it with 'openssl pkey -in %[1]s -out FILE'", keyFile)
	}
	var chain []byte
	for _, block := range blocks {
		chain = append(chain, pem.EncodeToMemory(block)...)
	}
	pair, err := tls.X509KeyPair(chain, pem.EncodeToMemory(keys[0]))
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("the first certificate in %s, with the key in %s: %w", certFile, keyFile, err)
	}
	return pair, nil
}

// read returns the blocks whose type ends with kind. It is an error if there is none, or if any block is damaged.
func read(file, kind string) (blocks []*pem.Block, err error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	text, err := textfile.Decode(file, data)
	if err != nil {
		return nil, fmt.Errorf("%w; convert DER or PKCS #12 to PEM with openssl", err)
	}
	const begin = "-----BEGIN "
	parts := strings.Split(text, begin) // given several blocks, pem.Decode would skip a damaged block
	for i, part := range parts[1:] {
		block, _ := pem.Decode([]byte(begin + part))
		if block == nil {
			return nil, fmt.Errorf("%s:%d: the PEM block is damaged: it needs a BEGIN line, Base64 and an END line, without indentation",
				file, 1+strings.Count(strings.Join(parts[:i+1], ""), "\n"))
		}
		if strings.HasSuffix(block.Type, kind) {
			blocks = append(blocks, block)
		}
	}
	if len(blocks) == 0 {
		return nil, fmt.Errorf("%s holds no %s", file, strings.ToLower(kind))
	}
	return blocks, nil
}
