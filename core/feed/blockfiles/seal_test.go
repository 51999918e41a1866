package blockfiles

import (
	"bytes"
	"errors"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/grove-coordination/grove/core/coretest/ciphertest"
	"github.com/grove-coordination/grove/core/replica/disk"
)

func TestSealedBlockOpensOnlyWithItsKeyAndHeader(t *testing.T) {
	secret, context := []byte("secret"), []byte("header")
	sealed, sum, err := Seal(secret, context, ciphertest.Keys{"old"})
	if err != nil || bytes.Contains(sealed, secret) {
		t.Fatalf("%q, %v", sealed, err)
	}
	keys := ciphertest.Keys{"new", "old"}
	if got, err := Unseal(sealed, sum, "old", context, keys); err != nil || !bytes.Equal(got, secret) {
		t.Errorf("after a change of the key: %q, %v", got, err)
	}
	if _, err := Unseal(sealed, sum, "old", []byte("another"), keys); err == nil {
		t.Error("the block opens behind another header")
	}
	for _, cipher := range []disk.Cipher{nil, ciphertest.Keys{"new"}} {
		_, whole := Unseal(sealed, sum, "old", context, cipher)
		_, cut := Unseal(sealed[1:], sum, "old", context, cipher)
		if whole != ErrNoKey || cut != ErrChecksum {
			t.Errorf("with the keys %v, the whole block gives %v, and a part of it %v", cipher, whole, cut)
		}
	}
}

func TestHeaderHoldsTheLongestKeyAndNoLongerOne(t *testing.T) {
	longest := strings.Repeat("k", 255)
	header, _ := EndHeader([]byte("abc"), longest)
	if key, size, err := ParseHeaderEnd(append(header, "content"...), 3); key != longest || size != len(header) || err != nil {
		t.Fatalf("%q, %d, %v", key, size, err)
	}
	for i := range header {
		changed := bytes.Clone(header)
		changed[i] ^= 1
		_, _, wrong := ParseHeaderEnd(changed, 3)
		_, _, short := ParseHeaderEnd(header[:i], 3)
		if wrong != ErrChecksum || short != io.ErrUnexpectedEOF {
			t.Errorf("another byte %d gives %v, and a cut there %v", i, wrong, short)
		}
	}
	if _, err := EndHeader(nil, longest+"k"); err == nil {
		t.Error("the header accepts an id of 256 bytes")
	}
}

func TestOnlyLostDataIsDamage(t *testing.T) {
	for cause, want := range map[error]bool{io.EOF: true, os.ErrNotExist: true, syscall.EIO: true, os.ErrPermission: false, syscall.EMFILE: false} {
		if err := ReadError("file", 7, cause); errors.Is(err, disk.ErrDamaged) != want {
			t.Errorf("%v gives %v", cause, err)
		}
	}
}
