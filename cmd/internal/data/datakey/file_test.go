package datakey

import (
	"encoding/binary"
	"encoding/hex"
	"strings"
	"testing"
	"unicode/utf16"
)

func toUTF16(text string) (b []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		b = binary.LittleEndian.AppendUint16(b, unit)
	}
	return b
}

func TestKeyFilesThatPeopleWrite(t *testing.T) {
	k, old := newKey(), newKey().text()
	a := k.text()
	for _, text := range []string{
		a, "\uFEFFencrypt " + a + "\r\n", string(toUTF16("\uFEFF# keys\r\nencrypt " + a + "\r\n")),
		"\n  decrypt\t" + old + "\n\u00a0encrypt  " + a + "\u200b # new\n\n",
	} {
		if r, err := Parse("keys", []byte(text)); err != nil || r.KeyID() != k.id() {
			t.Errorf("%q: %v", text, err)
		}
	}

	changed := *k
	changed[5] ^= 1
	for text, want := range map[string]string{
		"# nothing\n":                           "keys has no key",
		"encrypt none":                          "keys has no key",
		"decrypt " + a:                          "keys has no key that encrypts",
		a + "\n" + old:                          "keys:2: only one line can say 'encrypt'",
		a + "\nencrypt none":                    "keys:2: only one line can say 'encrypt'",
		a + "\ndecrypt " + a:                    "keys:2: the file has key " + k.id() + " twice",
		a[:len(a)-2]:                            "keys:1: the key is cut off",
		"encrypt " + a + " " + old:              "keys:1: a line must be",
		"encrypt " + a[len(keyPrefix):]:         "keys:1: a key begins with",
		"AGE-SECRET-KEY-1QQQ":                   "keys:1: this is an age identity",
		string(toUTF16(a)):                      "UTF-16",
		a[:19] + hex.EncodeToString(changed[:]): "keys:1: the key does not match its ID",
	} {
		_, err := Parse("keys", []byte(text))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), a[40:60]) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}

// The ID and the derived keys of a key never change, or stored data could not be read.
func TestDerivationIsFixed(t *testing.T) {
	r := must(Parse("keys", []byte("GROVE-KEY-385acee0-0000000000000000000000000000000000000000000000000000000000000000")))
	record := must(r.Decrypt(must(hex.DecodeString("385acee016b73b6ba6d2902fb299e1f5e79ddb8262df06a777b036ac47d0c9840798a55ea24d4bc083d54aaccdfffb00b2e1")), []byte("context")))
	stream := must(decryptStream(r, must(hex.DecodeString("385acee0287db5f51e095c138bd9ba99491126e8a7f2983050fce5913598eae5ccdf5946243b26e9fb9a6cb9b4eb75a5a4b19a66db6b12c8819f26282052607b4561")), "context"))
	if string(record) != "record" || string(stream) != "stream" || r.Secret("test") != "9f322a596bd0d0a229834e73f99f7ae177b252067172d4eb669303982e491d83" {
		t.Errorf("%q, %q, %s", record, stream, r.Secret("test"))
	}
}

func FuzzParse(f *testing.F) {
	f.Add(must(Rotate("keys", Generate())))
	f.Fuzz(func(t *testing.T, content []byte) {
		before, err := Parse("keys", content)
		if err != nil {
			return
		}
		after := must(Parse("keys", must(Rotate("keys", content))))
		if len(after.IDs()) != len(before.IDs())+1 {
			t.Errorf("the keys %s became %s", before, after)
		}
	})
}
