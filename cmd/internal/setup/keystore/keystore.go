// Package keystore converts the key stores of Java to PEM. It reads the formats JKS and PKCS #12, whatever the name of a
// file says, as Java does. It keeps no state, starts no goroutine and uses no files.
package keystore

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"
)

// Identity returns the private key of a key store and the chain of its certificates. A store with more than one private key
// is an error, because Java would choose one for each connection.
func Identity(store []byte, password string) ([]byte, error) {
	if !isJKS(store) {
		key, leaf, chain, err := pkcs12.DecodeChain(store, password)
		if err != nil {
			return nil, err
		}
		der, err := x509.MarshalPKCS8PrivateKey(key)
		return encode(der, append([]*x509.Certificate{leaf}, chain...)), err
	}
	entries, err := load(store, password)
	if err != nil {
		return nil, err
	}
	var key *jks.PrivateKeyEntry
	for _, alias := range entries.Aliases() {
		if !entries.IsPrivateKeyEntry(alias) {
			continue
		}
		if key != nil {
			return nil, errors.New("it has more than one private key")
		}
		entry, err := entries.GetPrivateKeyEntry(alias, []byte(password))
		if err != nil {
			return nil, err
		}
		key = &entry
	}
	if key == nil {
		return nil, errors.New("it has no private key")
	}
	chain, err := parse(key.CertificateChain...)
	return encode(key.PrivateKey, chain), err
}

// Authorities returns the certificates that Java trusts with a key store: the trusted ones, and the own certificate beside
// each private key.
func Authorities(store []byte, password string) ([]byte, error) {
	if !isJKS(store) {
		trusted, err := pkcs12.DecodeTrustStore(store, password)
		if err == nil {
			return encode(nil, trusted), nil
		}
		// The library does not tell the chain of a private key from trusted certificates beside it.
		if _, leaf, others, alone := pkcs12.DecodeChain(store, password); alone == nil && len(others) == 0 {
			return encode(nil, []*x509.Certificate{leaf}), nil
		}
		return nil, err
	}
	entries, err := load(store, password)
	if err != nil {
		return nil, err
	}
	var found []jks.Certificate
	for _, alias := range entries.Aliases() {
		if entry, err := entries.GetTrustedCertificateEntry(alias); err == nil {
			found = append(found, entry.Certificate)
		} else if chain, err := entries.GetPrivateKeyEntryCertificateChain(alias); err == nil && len(chain) > 0 {
			found = append(found, chain[0])
		}
	}
	if len(found) == 0 {
		return nil, errors.New("it has no certificate")
	}
	trusted, err := parse(found...)
	return encode(nil, trusted), err
}

func isJKS(store []byte) bool { return bytes.HasPrefix(store, []byte{0xfe, 0xed, 0xfe, 0xed}) }

func load(store []byte, password string) (jks.KeyStore, error) {
	entries := jks.New(jks.WithOrderedAliases())
	return entries, entries.Load(bytes.NewReader(store), []byte(password))
}

func parse(certificates ...jks.Certificate) (list []*x509.Certificate, err error) {
	for _, c := range certificates {
		one, err := x509.ParseCertificate(c.Content)
		if err != nil {
			return nil, err
		}
		list = append(list, one)
	}
	return list, nil
}

// encode writes a private key, unless it is nil, and certificates.
func encode(key []byte, certificates []*x509.Certificate) []byte {
	var out []byte
	if key != nil {
		out = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	}
	for _, c := range certificates {
		out = append(out, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return out
}
