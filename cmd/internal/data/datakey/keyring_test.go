package datakey

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func encryptStream(r *Keyring, plain []byte, context string) []byte {
	var out bytes.Buffer
	w := must(r.EncryptStream(&out, []byte(context)))
	must(w.Write(plain))
	must(0, w.Close())
	return out.Bytes()
}

func decryptStream(r *Keyring, encrypted []byte, context string) ([]byte, error) {
	plain, err := r.DecryptStream(bytes.NewReader(encrypted), []byte(context))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(plain)
}

func TestOlderKeysDecrypt(t *testing.T) {
	file := Generate()
	first := must(Parse("keys", file))
	record, stream := must(first.Encrypt([]byte("secret"), nil)), encryptStream(first, []byte("secret"), "")
	file = must(Rotate("keys", file))
	second := must(Parse("keys", file))
	off := must(Parse("keys", must(TurnOff("keys", file))))

	for _, r := range []*Keyring{first, second, off} {
		if got := must(r.Decrypt(record, nil)); string(got) != "secret" || !r.HasKey(first.KeyID()) {
			t.Errorf("keys %s: the record is %q", r, got)
		}
		if got := must(decryptStream(r, stream, "")); string(got) != "secret" {
			t.Errorf("keys %s: the stream is %q", r, got)
		}
	}
	if _, err := first.Decrypt(must(second.Encrypt(nil, nil)), nil); !errors.Is(err, ErrUnknownKey) {
		t.Errorf("the old key on a new record: %v", err)
	}
	if _, err := off.Encrypt(nil, nil); err == nil || off.KeyID() != "" || off.Secret("nats") != "" {
		t.Errorf("a key encrypts after TurnOff: %v", err)
	}
	want := []string{second.Secret("nats"), first.Secret("nats")}
	if got := off.OlderSecrets("nats"); !slices.Equal(got, want) || want[0] == want[1] || want[0] == second.Secret("other") {
		t.Errorf("older secrets %q, want %q", got, want)
	}
}

func TestEveryChangeIsNoticed(t *testing.T) {
	r := must(Parse("keys", Generate()))
	record, stream := must(r.Encrypt([]byte("secret"), []byte("a"))), encryptStream(r, []byte("secret"), "a")
	for _, form := range []struct {
		encrypted []byte
		decrypt   func([]byte, string) ([]byte, error)
	}{
		{record, func(b []byte, context string) ([]byte, error) { return r.Decrypt(b, []byte(context)) }},
		{stream, func(b []byte, context string) ([]byte, error) { return decryptStream(r, b, context) }},
	} {
		if _, err := form.decrypt(form.encrypted, "b"); err == nil || bytes.Contains(form.encrypted, []byte("secret")) {
			t.Error("the data are readable without their context")
		}
		for i := range form.encrypted {
			changed := bytes.Clone(form.encrypted)
			changed[i] ^= 1
			for _, damaged := range [][]byte{changed, form.encrypted[:i], append(bytes.Clone(form.encrypted), 0)} {
				if _, err := form.decrypt(damaged, "a"); err == nil || errors.Is(err, io.EOF) {
					t.Errorf("damage at byte %d of %d: %v", i, len(form.encrypted), err)
				}
			}
		}
	}
}

func TestStreamThatEndsAtASegment(t *testing.T) {
	r := must(Parse("keys", Generate()))
	plain := make([]byte, 3*segmentSize)
	stream := encryptStream(r, plain, "")
	if !bytes.Equal(must(decryptStream(r, stream, "")), plain) {
		t.Error("the stream has changed")
	}
	for _, length := range []int{idSize + segmentSize, idSize + segmentSize + 1, idSize + 2*segmentSize} {
		if _, err := decryptStream(r, stream[:length], ""); err == nil {
			t.Errorf("the first %d bytes pass for a stream", length)
		}
	}
}

func TestPrintingShowsNoKey(t *testing.T) {
	r := must(Parse("keys", Generate()))
	printed := fmt.Sprintf("%v %+v %#v %+v", r, r, r, struct{ r Keyring }{*r})
	if strings.Contains(printed, hex.EncodeToString(r.current.key[:])) || strings.Contains(printed, fmt.Sprint(r.current.key[:])) {
		t.Error(printed)
	}
}

func BenchmarkEncrypt(b *testing.B) {
	r, record := must(Parse("keys", Generate())), make([]byte, 200)
	for b.Loop() {
		must(r.Encrypt(record, record[:16]))
	}
}
