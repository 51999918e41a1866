package zoocfg

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"software.sslmate.com/src/go-pkcs12"
)

// TestStoresAreConverted: the settings name the PEM files that are to be written, and only these.
func TestStoresAreConverted(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "store.jks", string(storeFor(t, "zk1")))
	write(t, "password", "secret\n")
	const client = "dataDir=/d\nclientPort=1\nsecureClientPort=2\nssl.keyStore.location=store.jks\nssl.keyStore.passwordPath=password\n"
	for text, want := range map[string][]string{
		client + "ssl.clientAuth=none\n":                                               {"g-server.pem"},
		client + "ssl.trustStore.location=store.jks\nssl.trustStore.password=secret\n": {"g-server.pem", "g-clients.pem"},
		client + "ssl.trustStore.location=store.jks\nssl.trustStore.password=other\n":  nil,
		client: nil,
	} {
		write(t, "zoo.cfg", text)
		source, err := read("zoo.cfg", nil, "")
		if err != nil {
			t.Fatal(err)
		}
		source.ConvertStores("g")
		translation, err := source.Translate()
		if err != nil {
			t.Fatal(err)
		}
		var files, named []string
		for _, f := range translation.Files {
			files = append(files, f.Name)
		}
		for _, s := range translation.Settings {
			if name, ok := s.Value.(string); ok && s.Key != "tls.key" && strings.HasSuffix(name, ".pem") {
				named = append(named, name)
			}
		}
		if !reflect.DeepEqual(files, want) || !reflect.DeepEqual(named, want) {
			t.Errorf("%s: files %v, settings %v, want %v; %v", text, files, named, want, translation.Notes)
		}
	}
	if entries, err := os.ReadDir("."); err != nil || len(entries) != 3 {
		t.Errorf("the package has written files: %v, %v", entries, err)
	}
}

// storeFor is a key store with the password "secret". The certificate has the common name zk1, and the hosts as
// alternative names.
func storeFor(t *testing.T, hosts ...string) []byte {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "zk1"}, NotAfter: time.Now().Add(time.Hour), DNSNames: hosts}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	store, err := pkcs12.Modern.Encode(key, certificate, nil, "secret")
	if err != nil {
		t.Fatal(err)
	}
	return store
}

// TestCertificateOfNodeIsChecked: the other nodes look for the host in it.
func TestCertificateOfNodeIsChecked(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "zoo.cfg", "dataDir=/d\nclientPort=1\nserver.1=zk1:2888:3888\nserver.2=zk2:2888:3888\nsslQuorum=true\n"+
		"ssl.quorum.keyStore.location=store.jks\nssl.quorum.keyStore.password=secret\n"+
		"ssl.quorum.trustStore.location=store.jks\nssl.quorum.trustStore.password=secret\n")
	for host, refused := range map[string]bool{"zk1": false, "zk2": true, "": false} {
		write(t, "store.jks", string(storeFor(t, strings.Fields(host)...)))
		source, err := read("zoo.cfg", nil, "1")
		if err != nil {
			t.Fatal(err)
		}
		source.ConvertStores("g")
		translation, err := source.Translate()
		if err != nil {
			t.Fatal(err)
		}
		if settings := fmt.Sprint(translation.Settings); strings.Contains(settings, "tls.peer_common_name true") != (host == "") {
			t.Errorf("a certificate for %q: %s", host, settings)
		}
		notes := fmt.Sprint(translation.Notes)
		if strings.Contains(notes, "which needs zk1 as a subject alternative name") != refused || len(translation.Files) != 2 {
			t.Errorf("a certificate for %s: %s", host, notes)
		}
	}
}
