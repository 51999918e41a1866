package message

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
)

// The embedded server's signing key lives in its folder, and only the owner can read it. A damaged key is not replaced,
// because then everything would be published again.
func TestSigningKeyIsKept(t *testing.T) {
	dir := t.TempDir()
	first, err := StoredSigner(dir)
	if err != nil {
		t.Fatal(err)
	}
	again, err := StoredSigner(dir)
	if err != nil || string(first.key) != string(again.key) || len(first.key) != keyBytes {
		t.Errorf("another key, %v", err)
	}
	file := filepath.Join(dir, keyFile)
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v %v", info, err)
	}
	if err := os.Truncate(file, 5); err != nil {
		t.Fatal(err)
	}
	if _, err := StoredSigner(dir); err == nil || !strings.Contains(err.Error(), "key of the seals") {
		t.Errorf("a broken key: %v", err)
	}
	keys := map[string]bool{}
	for _, secret := range []string{"", "sixteen letters.", "sixteen letters!\n", "\uFEFFsixteen letters!\r\n", "short"} {
		secretFile := ""
		if secret != "" {
			secretFile = filepath.Join(t.TempDir(), "secret")
			if err := os.WriteFile(secretFile, []byte(secret), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		other, err := SecretSigner("GROVE", secretFile)
		if (err != nil) != (secret == "short") {
			t.Error(err)
		}
		keys[string(other.key)] = true
	}
	if len(keys) != 4 { // the short secret gives the empty key
		t.Errorf("secrets have %d keys", len(keys))
	}
}

// FuzzVerify: Verify accepts no signature but the right one, whatever the other headers say.
func FuzzVerify(f *testing.F) {
	s := newSigner([]byte("key"))
	f.Add(uint64(1), "1", "0", "1", "AAAAAAAAAAAAAAAA")
	f.Add(uint64(2), "1", "0", "1", s.Sign(1, nats.Header{HeaderZxid: {"1"}, HeaderIndex: {"0"}, HeaderSize: {"1"}}))
	f.Fuzz(func(t *testing.T, sequence uint64, zxid, index, size, signature string) {
		header := nats.Header{HeaderZxid: {zxid}, HeaderIndex: {index}, HeaderSize: {size}, HeaderSignature: {signature}}
		if at, ours := s.Verify(sequence, header); ours && signature != s.Sign(sequence, header) {
			t.Errorf("%v is accepted, at %+v", header, at)
		}
	})
}
