package datakey

import (
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"regexp"
	"strings"
)

const (
	keySize = 32
	idSize  = 4

	// keyPrefix begins the text of a key. The ID and the key follow in hex, with a dash between them.
	keyPrefix = "GROVE-KEY-"
)

// key is the secret from which all others are derived.
type key [keySize]byte

func newKey() *key {
	k := new(key)
	rand.Read(k[:])
	return k
}

// derive returns a key that serves one purpose.
func (k *key) derive(purpose string) []byte {
	derived, err := hkdf.Key(sha256.New, k[:], nil, "grove "+purpose, keySize)
	if err != nil {
		panic(err) // the lengths are right
	}
	return derived
}

// id returns the name of the key, which is no secret.
func (k *key) id() string { return hex.EncodeToString(k.derive("id")[:idSize]) }

func (k *key) text() string { return keyPrefix + k.id() + "-" + hex.EncodeToString(k[:]) }

// parseKey reads what text has returned. The ID serves as a checksum.
func parseKey(text string) (*key, error) {
	rest, ok := strings.CutPrefix(text, keyPrefix)
	if !ok {
		return nil, errors.New("a key begins with " + keyPrefix + ": 'grove key new' makes one")
	}
	id, digits, _ := strings.Cut(rest, "-")
	secret, err := hex.DecodeString(digits)
	if err != nil || len(secret) != keySize {
		return nil, errors.New("the key is cut off or has wrong characters")
	}
	if k := (*key)(secret); strings.EqualFold(k.id(), id) {
		return k, nil
	}
	return nil, errors.New("the key does not match its ID: a character was changed")
}

// keyText matches a key, an age identity, and a long part of a key.
var keyText = regexp.MustCompile(keyPrefix + `[[:xdigit:]]\S*|AGE-SECRET-KEY-\S+|[[:xdigit:]]{32,}`)

// Redact returns text without the keys in it.
func Redact(text string) string { return keyText.ReplaceAllString(text, "[key]") }

// CheckName returns an error if the name of a file has a key in it. Messages about that file would show the key.
func CheckName(name string) error {
	if strings.Contains(name, keyPrefix) || strings.Contains(name, "AGE-SECRET-KEY-") {
		return errors.New("this is a key, and must be the name of a file that has the key")
	}
	return nil
}
