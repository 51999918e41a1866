package store

import (
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"os"
	"slices"

	"golang.org/x/crypto/chacha20"
	"golang.org/x/crypto/chacha20poly1305"
)

// This is the encryption of nats-server with the cipher ChaCha, the only one that it uses for raft logs. Each asset and each
// block has a random key, in a file that is encrypted with a key derived from the server's. Small files use
// XChaCha20-Poly1305, and blocks use XChaCha20 without authentication. Nats-server rewrites a block with the same key
// stream, so two copies of its file from different times can reveal messages.

const (
	nonceBytes   = chacha20.NonceSizeX
	seedBytes    = chacha20.KeySize
	keyFileBytes = nonceBytes + seedBytes + chacha20poly1305.Overhead
)

var errUnreadable = errors.New("it cannot be decrypted")

// Keys has the keys of a server, as nats-server takes them.
type Keys struct {
	Current string   // encrypts; "" for no encryption
	Old     []string // only decrypt
}

// storedKey describes the file with the key of an asset or a block.
type storedKey struct {
	file    string
	context string // from which the key that encrypts the file is derived
}

// fileKey encrypts the files of an asset, or a block. The zero value leaves them in clear text.
type fileKey struct {
	secret      string // the key of the server that protects it
	seed, nonce []byte
}

// read returns the key in a file, the zero key if the file is missing, or errUnreadable.
func (k Keys) read(s storedKey) (fileKey, error) {
	stored, err := os.ReadFile(s.file)
	if err != nil {
		return fileKey{}, unlessMissing(err)
	}
	for _, secret := range append([]string{k.Current}, k.Old...) {
		if seed, err := s.wrapper(secret).open(stored); secret != "" && err == nil {
			return fileKey{secret: secret, seed: seed, nonce: stored[:nonceBytes]}, nil
		}
	}
	return fileKey{}, errUnreadable
}

// create writes a new random key to a file. Without a current key it removes the file, and returns the zero key.
func (k Keys) create(s storedKey) (fileKey, error) {
	if k.Current == "" {
		return fileKey{}, unlessMissing(os.Remove(s.file))
	}
	seed := random(seedBytes)
	stored := s.wrapper(k.Current).seal(seed)
	return fileKey{secret: k.Current, seed: seed, nonce: stored[:nonceBytes]}, writeFile(s.file, stored)
}

// wrapper returns the key that encrypts the file.
func (s storedKey) wrapper(secret string) fileKey {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(s.context))
	return fileKey{seed: mac.Sum(nil)}
}

// isWritten reports whether the file has the form of a key. After a power cut it may be missing, empty or zero.
func (s storedKey) isWritten() bool {
	stored, err := os.ReadFile(s.file)
	return err == nil && len(stored) >= keyFileBytes && !isZero(stored)
}

func (k fileKey) aead() cipher.AEAD {
	c, _ := chacha20poly1305.NewX(k.seed) // fails only for a key of another length
	return c
}

// seal returns what a small file stores for its content.
func (k fileKey) seal(content []byte) []byte {
	if k.seed == nil {
		return content
	}
	nonce := random(nonceBytes)
	return k.aead().Seal(nonce, nonce, content, nil)
}

// open returns the content of a small file, or errUnreadable.
func (k fileKey) open(stored []byte) ([]byte, error) {
	if k.seed == nil {
		return stored, nil
	}
	if len(stored) >= nonceBytes {
		if content, err := k.aead().Open(nil, stored[:nonceBytes], stored[nonceBytes:], nil); err == nil {
			return content, nil
		}
	}
	return nil, errUnreadable
}

// xor encrypts or decrypts a block in place.
func (k fileKey) xor(block []byte) {
	if k.seed != nil {
		c, _ := chacha20.NewUnauthenticatedCipher(k.seed, k.nonce) // fails only for other lengths
		c.XORKeyStream(block, block)
	}
}

func random(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails
	return b
}

func isZero(b []byte) bool { return !slices.ContainsFunc(b, func(c byte) bool { return c != 0 }) }
