package pemfile_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/binary"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/grove-coordination/grove/sdk/shared/pemfile"
)

// authority makes a certificate and its key, both as PEM.
func authority(t *testing.T, name string) (certificate, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	text, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: text}))
}

func file(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file.pem")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func windows(text string) string { return strings.ReplaceAll(text, "\n", "\r\n") }

func TestAuthorities(t *testing.T) {
	a, key := authority(t, "a")
	b, _ := authority(t, "b")
	wide := []byte{0xFF, 0xFE}
	for _, unit := range utf16.Encode([]rune(windows(a + b))) {
		wide = binary.LittleEndian.AppendUint16(wide, unit)
	}
	want := x509.NewCertPool()
	if !want.AppendCertsFromPEM([]byte(a + b)) {
		t.Fatal("no certificates")
	}
	for name, text := range map[string]string{
		"plain":                         a + b,
		"mark at the beginning":         "\uFEFF" + a + b,
		"mark in the middle":            a + "\uFEFF" + b,
		"no newline between them":       strings.TrimSpace(a) + strings.TrimSpace(b),
		"Windows lines in one":          a + windows(b),
		"text around":                   "Office CA: a\n" + a + "second\n=====\n" + b + "end",
		"text before on the same line":  "a: " + a + "b: " + b,
		"blanks behind the lines":       strings.ReplaceAll(a+b, "\n", " \t\r\n"),
		"blank lines":                   strings.ReplaceAll(a, "\n", "\n\n") + b,
		"a key between them":            a + key + b,
		"an older name":                 strings.ReplaceAll(a, "CERT", "X509 CERT") + b,
		"UTF-16":                        string(wide),
		"old Macintosh lines":           strings.ReplaceAll(a+b, "\n", "\r"),
		"the end of a text file of DOS": a + "\x1a" + b + "\x1a",
	} {
		got, err := pemfile.Authorities(file(t, text))
		if err != nil || !got.Equal(want) {
			t.Errorf("%s: %v, or not both certificates", name, err)
		}
	}
}

func TestAuthoritiesRefuses(t *testing.T) {
	a, key := authority(t, "a")
	lines := strings.SplitAfter(a, "\n")
	block, _ := pem.Decode([]byte(a))
	other := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: block.Bytes[:100]}))
	for name, test := range map[string]struct{ text, want string }{
		"empty":               {"", " holds no certificate"},
		"only a key":          {key, " holds no certificate"},
		"cut short":           {a + strings.Join(lines[:3], ""), ":LINE: the PEM block is damaged"},
		"line is missing":     {strings.Join(append(lines[:2:2], lines[3:]...), "") + a, ": certificate 1: "},
		"no end before one":   {strings.Join(lines[:len(lines)-2], "") + a, ":1: the PEM block is damaged"},
		"not a certificate":   {a + other, ": certificate 2: "},
		"indented":            {a + strings.ReplaceAll(a, "\n", "\n  "), ":LINE: the PEM block is damaged"},
		"as in a JSON string": {strings.ReplaceAll(a, "\n", `\n`), ":1: the PEM block is damaged"},
		"DER":                 {string(block.Bytes), "convert DER or PKCS #12 to PEM with openssl"},
		"another encoding":    {a + "B\xfcro", "is not UTF-8"},
	} {
		path := file(t, test.text)
		_, err := pemfile.Authorities(path)
		want := strings.ReplaceAll(test.want, "LINE", strconv.Itoa(1+strings.Count(a, "\n")))
		if err == nil || !strings.HasPrefix(err.Error(), path) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
	}
}

func TestKeyPair(t *testing.T) {
	a, key := authority(t, "a")
	b, other := authority(t, "b")
	leaf, _ := pem.Decode([]byte(a))
	parameters := "-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n"
	for name, test := range map[string]struct{ chain, key, want string }{
		"plain":               {a, key, ""},
		"chain":               {a + b, key, ""},
		"authority first":     {b + a, key, "the first certificate in"},
		"Windows":             {"\uFEFF" + windows(a), "\uFEFF" + windows(key), ""},
		"both in both":        {key + a, a + key, ""},
		"parameters":          {a, parameters + key, ""},
		"another key":         {a, other, "private key does not match public key"},
		"no key":              {a, a, "holds no private key"},
		"no certificate":      {key, key, "holds no certificate"},
		"encrypted, PKCS #8":  {a, strings.ReplaceAll(key, "PRIVATE", "ENCRYPTED PRIVATE"), "the private key is encrypted: decrypt it with"},
		"encrypted, OpenSSL":  {a, strings.Replace(key, "-----\n", "-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\n", 1), "the private key is encrypted"},
		"key in Windows-1252": {a, "\x93" + key, "is not UTF-8"},
	} {
		pair, err := pemfile.KeyPair(file(t, test.chain), file(t, test.key))
		switch {
		case test.want == "" && (err != nil || pair.PrivateKey == nil || !bytes.Equal(pair.Certificate[0], leaf.Bytes)):
			t.Errorf("%s: %v, or another certificate is the first", name, err)
		case test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)):
			t.Errorf("%s: %v, want %q", name, err, test.want)
		}
	}
}
