// Package pemfile, which is for Grove's own use, reads certificates and keys from PEM files that people put together.
//
// Such files are often several files in one: with a byte-order mark in the middle, with lines of both Windows and Unix,
// without a newline between two certificates, or with text around them. The standard library skips the certificates that it
// cannot read, and nobody learns that an authority is missing. This package reads every certificate, or returns an error.
//
// This package is importable only so that programs for earlier releases keep working.
package pemfile

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk/textfile"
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
	found, err := read(file, isCertificate)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("%s holds no certificate", file)
	}
	certificates := make([]*x509.Certificate, len(found))
	for i, block := range found {
		if certificates[i], err = x509.ParseCertificate(block.Bytes); err != nil {
			return nil, fmt.Errorf("%s:%d: certificate: %w", file, block.line, err)
		}
	}
	return certificates, nil
}

// KeyPair returns the certificate chain of one file with the key of another, or of the same. The certificate that belongs to
// the key becomes the first of the chain. An encrypted key is an error that says how to decrypt it.
func KeyPair(certFile, keyFile string) (tls.Certificate, error) {
	chain, err := read(certFile, isCertificate)
	if err != nil {
		return tls.Certificate{}, err
	}
	keys, err := read(keyFile, isKey)
	if err != nil {
		return tls.Certificate{}, err
	}
	switch {
	case len(chain) == 0:
		return tls.Certificate{}, fmt.Errorf("%s holds no certificate", certFile)
	case len(keys) == 0:
		return tls.Certificate{}, fmt.Errorf("%s holds no private key", keyFile)
	}
	for _, key := range keys {
		if key.Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(key.Headers["Proc-Type"], "ENCRYPTED") {
			return tls.Certificate{}, fmt.Errorf("%[1]s:%[2]d: the private key is encrypted: decrypt it with 'openssl pkey -in %[1]s -out FILE'",
				keyFile, key.line)
		}
	}
	var failed error
	for i := range chain { // an authority may stand before the certificate that it signed
		sorted := slices.Concat(chain[i:i+1], chain[:i], chain[i+1:])
		pair, err := tls.X509KeyPair(encode(sorted), encode(keys[:1]))
		if err == nil {
			return pair, nil
		}
		failed = cmp.Or(failed, err)
	}
	return tls.Certificate{}, fmt.Errorf("certificate %s, key %s: %w", certFile, keyFile, failed)
}

func isCertificate(kind string) bool { return strings.HasSuffix(kind, "CERTIFICATE") }

func isKey(kind string) bool { return strings.HasSuffix(kind, "PRIVATE KEY") }

// block is a part of a file, and the line that it begins in.
type block struct {
	*pem.Block
	line int
}

func encode(list []block) []byte {
	var out bytes.Buffer
	for _, b := range list {
		_ = pem.Encode(&out, b.Block) // no header of a block that was decoded has a colon, which is the only error
	}
	return out.Bytes()
}

var begin = regexp.MustCompile(`-----BEGIN ([A-Z0-9 ]+)-----`)

// read returns the blocks of the wanted kinds. One that is damaged is an error.
func read(file string, wanted func(kind string) bool) (list []block, err error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	if bytes.HasPrefix(data, []byte{0x30, 0x82}) { // a long ASN.1 sequence
		return nil, fmt.Errorf("%s is DER or PKCS #12, and not PEM: convert it with openssl", file)
	}
	text, err := textfile.Decode(file, data)
	if err != nil {
		return nil, err
	}
	starts := begin.FindAllStringSubmatchIndex(text, -1)
	for i, at := range starts {
		kind, rest := text[at[2]:at[3]], text[at[1]:]
		if !wanted(kind) {
			continue
		}
		if i+1 < len(starts) {
			rest = text[at[1]:starts[i+1][0]]
		}
		line := 1 + strings.Count(text[:at[0]], "\n")
		body, _, whole := strings.Cut(rest, "-----END "+kind+"-----")
		decoded := decode(kind, body)
		if !whole || decoded == nil {
			return nil, fmt.Errorf("%s:%d: the %s is damaged", file, line, strings.ToLower(kind))
		}
		list = append(list, block{decoded, line})
	}
	return list, nil
}

// decode reads the text between the first and the last line of a block. It returns nil for damaged text.
func decode(kind, body string) *pem.Block {
	out := &pem.Block{Type: kind, Headers: map[string]string{}}
	if kind == "X509 CERTIFICATE" {
		out.Type = "CERTIFICATE" // an older name
	}
	var digits strings.Builder
	for line := range strings.Lines(strings.ReplaceAll(body, `\n`, "\n")) { // as text in JSON has its lines
		if key, value, ok := strings.Cut(line, ":"); ok {
			out.Headers[strings.TrimSpace(key)] = strings.TrimSpace(value)
			continue
		}
		for field := range strings.FieldsSeq(textfile.Trim(line)) {
			digits.WriteString(field)
		}
	}
	var err error
	if out.Bytes, err = base64.StdEncoding.DecodeString(digits.String()); err != nil || len(out.Bytes) == 0 {
		return nil
	}
	return out
}
