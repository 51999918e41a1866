package keystore

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"testing"
	"time"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"
)

const password = "changeit"

func TestIdentity(t *testing.T) {
	key, certificate := certify(t, "server")
	_, authority := certify(t, "authority")
	p12, err := pkcs12.Modern.Encode(key, certificate, []*x509.Certificate{authority}, password)
	if err != nil {
		t.Fatal(err)
	}
	for format, store := range map[string][]byte{
		"PKCS12": p12,
		"JKS": stored(t, func(ks jks.KeyStore) {
			ks.SetPrivateKeyEntry("a", entry(t, key, certificate, authority), []byte(password))
		}),
	} {
		text, err := Identity(store, password)
		if err != nil {
			t.Fatalf("%s: %v", format, err)
		}
		pair, err := tls.X509KeyPair(text, text)
		if err != nil || len(pair.Certificate) != 2 || !bytes.Equal(pair.Certificate[0], certificate.Raw) || !key.Equal(pair.PrivateKey) {
			t.Errorf("%s: %v, %d certificates", format, err, len(pair.Certificate))
		}
		if _, err := Identity(store, "another"); err == nil {
			t.Errorf("%s: read with a wrong password", format)
		}
	}
}

func TestAuthorities(t *testing.T) {
	key, own := certify(t, "own")
	_, issuer := certify(t, "issuer")
	_, first := certify(t, "first")
	_, second := certify(t, "second")
	trusted, err := pkcs12.Modern.EncodeTrustStore([]*x509.Certificate{first, second}, password)
	if err != nil {
		t.Fatal(err)
	}
	alone, err := pkcs12.Modern.Encode(key, own, nil, password)
	if err != nil {
		t.Fatal(err)
	}
	mixed := stored(t, func(ks jks.KeyStore) {
		ks.SetPrivateKeyEntry("a", entry(t, key, own, issuer), []byte(password))
		ks.SetTrustedCertificateEntry("b", jks.TrustedCertificateEntry{Certificate: jks.Certificate{Type: "X509", Content: first.Raw}})
	})
	for name, c := range map[string]struct {
		store []byte
		want  []*x509.Certificate
	}{
		"PKCS12": {trusted, []*x509.Certificate{first, second}}, "PKCS12 with a key": {alone, []*x509.Certificate{own}},
		"JKS with a key": {mixed, []*x509.Certificate{own, first}},
	} {
		text, err := Authorities(c.store, password)
		if want := encode(nil, c.want); err != nil || !bytes.Equal(text, want) {
			t.Errorf("%s: %v\n%s, want\n%s", name, err, text, want)
		}
	}
}

// TestRefused has stores of which a part would be lost.
func TestRefused(t *testing.T) {
	key, certificate := certify(t, "server")
	_, issuer := certify(t, "issuer")
	chain, err := pkcs12.Modern.Encode(key, certificate, []*x509.Certificate{issuer}, password)
	if err != nil {
		t.Fatal(err)
	}
	if text, err := Authorities(chain, password); err == nil {
		t.Errorf("the issuer of a certificate is an authority:\n%s", text)
	}
	two := stored(t, func(ks jks.KeyStore) {
		ks.SetPrivateKeyEntry("a", entry(t, key, certificate), []byte(password))
		ks.SetPrivateKeyEntry("b", entry(t, key, certificate), []byte(password))
	})
	empty := stored(t, func(jks.KeyStore) {})
	for name, store := range map[string][]byte{"two keys": two, "empty": empty, "text": []byte("secret")} {
		if text, err := Identity(store, password); err == nil {
			t.Errorf("%s: %d bytes", name, len(text))
		}
	}
	if _, err := Authorities(empty, password); err == nil {
		t.Error("an empty store has authorities")
	}
}

func certify(t *testing.T, name string) (*ecdsa.PrivateKey, *x509.Certificate) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return key, certificate
}

func entry(t *testing.T, key *ecdsa.PrivateKey, chain ...*x509.Certificate) jks.PrivateKeyEntry {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	e := jks.PrivateKeyEntry{PrivateKey: der}
	for _, c := range chain {
		e.CertificateChain = append(e.CertificateChain, jks.Certificate{Type: "X509", Content: c.Raw})
	}
	return e
}

// stored is a JKS store with what fill puts into it.
func stored(t *testing.T, fill func(jks.KeyStore)) []byte {
	t.Helper()
	ks := jks.New()
	fill(ks)
	var out bytes.Buffer
	if err := ks.Store(&out, []byte(password)); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// FuzzStores: damaged stores are errors.
func FuzzStores(f *testing.F) {
	f.Add([]byte{0xfe, 0xed, 0xfe, 0xed, 0, 0, 0, 2, 0, 0, 0, 1})
	f.Fuzz(func(t *testing.T, store []byte) {
		if text, err := Identity(store, password); err == nil {
			if block, _ := pem.Decode(text); block == nil || block.Type != "PRIVATE KEY" {
				t.Errorf("%q", text)
			}
		}
		_, _ = Authorities(store, password)
	})
}
