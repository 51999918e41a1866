package plugin

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
)

// testCertificates returns a certificate for each kind of key.
func testCertificates(t *testing.T) (certificates []*tls.Certificate) {
	ecKey, ecErr := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	rsaKey, rsaErr := rsa.GenerateKey(rand.Reader, 1024) // short, to save time
	_, edKey, edErr := ed25519.GenerateKey(rand.Reader)
	if err := errors.Join(ecErr, rsaErr, edErr); err != nil {
		t.Fatal(err)
	}
	for _, key := range []crypto.Signer{ecKey, rsaKey, edKey} {
		der, err := x509.CreateCertificate(rand.Reader, new(x509.Certificate), new(x509.Certificate), key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		certificates = append(certificates, &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key})
	}
	return certificates
}

// startSigner returns a function that renews the host's certificate, and returns what the plugin then gets.
func startSigner(t *testing.T) func(*tls.Certificate) []tls.Certificate {
	var current atomic.Pointer[tls.Certificate]
	ours, theirs := net.Pipe()
	t.Cleanup(func() { _ = ours.Close() })
	go serveSigner(ours, current.Load, slog.Default())
	client := newSignerClient(theirs)
	return func(next *tls.Certificate) []tls.Certificate {
		current.Store(next)
		got, err := client.certificate(nil)
		if err != nil || !bytes.Equal(got.Certificate[0], next.Certificate[0]) {
			t.Fatalf("the plugin does not get the new certificate: %v", err)
		}
		return []tls.Certificate{*got}
	}
}

// shakeHands returns the client's error. The client verifies the server's signature, but not its chain.
func shakeHands(version uint16, server, client []tls.Certificate) error {
	near, far := net.Pipe()
	defer near.Close()
	go func() {
		defer far.Close()
		_ = tls.Server(far, &tls.Config{Certificates: server, ClientAuth: tls.RequestClientCert}).Handshake()
	}()
	return tls.Client(near, &tls.Config{Certificates: client, MaxVersion: version, InsecureSkipVerify: true}).Handshake()
}

func TestSignerServesOnlyTLSServers(t *testing.T) {
	renew := startSigner(t)
	for _, certificate := range testCertificates(t) {
		remote := renew(certificate)
		for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
			if err := shakeHands(version, remote, nil); err != nil {
				t.Errorf("%T, %x, as a server: %v", certificate.PrivateKey, version, err)
			}
			if err := shakeHands(version, remote, remote); err == nil || !strings.Contains(err.Error(), "signs only") {
				t.Errorf("%T, %x, as a client: %v", certificate.PrivateKey, version, err)
			}
		}
		message := append(make([]byte, 64), 3, 0, 29, 1, 0)
		_, isEd25519 := certificate.PrivateKey.(ed25519.PrivateKey)
		for hash, want := range map[crypto.Hash]bool{0: isEd25519, crypto.SHA256: !isEd25519, 99: false} {
			if _, err := remote[0].PrivateKey.(remoteKey).SignMessage(nil, message, hash); (err == nil) != want {
				t.Errorf("%T, hash %d: %v", certificate.PrivateKey, hash, err)
			}
		}
	}
}

func TestSignerFinishesAHandshakeAfterARenewal(t *testing.T) {
	renew, certificates := startSigner(t), testCertificates(t)
	old := renew(certificates[0])
	renew(certificates[1])
	renew(certificates[1])
	if err := shakeHands(tls.VersionTLS13, old, nil); err != nil {
		t.Error(err)
	}
}
