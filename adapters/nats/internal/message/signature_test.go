package message

import (
	"encoding/hex"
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

// Streams have signatures from release 0.9.0, so the expected beginnings of the keys come from the code of that release.
func TestASecretKeepsItsKey(t *testing.T) {
	wide := func(text string) string { return strings.Join(strings.Split(text, ""), "\x00") }
	const lines, random = "first line\nsecond line", "\x91\r\n\x07random \xc0bytes\r\x1a"
	for _, test := range []struct {
		key   string
		files []string
	}{
		{"6954089f3d8741e4340003a0028ed9cb", []string{
			lines, lines + " \n", "\uFEFFfirst line\r\nsecond line\r\n", "first line\rsecond line", "first line\n\uFEFFsecond line",
			lines + "\r\n\x1a", "\xff\xfe" + wide("first line\r\nsecond line") + "\x00", "\xfe\xff\x00" + wide(lines),
		}},
		{"f747ff3eeb4fbf448839a3380cc91276", []string{lines + "\uFFFD", "\xff\xfe" + wide(lines) + "\x00\xfd\xff", "\xfe\xff\x00" + wide(lines) + "\xff\xfd"}},
		{"362ac956287b2ea577b1441a77d3b2af", []string{random, random + "\n"}},
		{"d0633eeb894a3276ccf56ed8ca9e1154", []string{"\xef\xbb\xbf" + random}},
		{"b304965a3cc77aa5d3ed691d64851cbf", []string{"\xff\xfeodd number of bytes"}},
		{"55cf9fe39fd71176a6bccc70572f9b46", []string{"\xff\xfehalf of a pair\x01\xd8ab"}},
		{"d357429346663ff095a42547a9d397c5", []string{wide("no mark\r\nin UTF-16")}},
	} {
		for _, content := range test.files {
			file := filepath.Join(t.TempDir(), "secret")
			if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			signer, err := SecretSigner("GROVE", file)
			if got := hex.EncodeToString(signer.key); err != nil || !strings.HasPrefix(got, test.key) {
				t.Errorf("%q: want %s, got %s, %v", content, test.key, got, err)
			}
		}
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
