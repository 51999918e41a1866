// Package ciphertest gives the tests of the core a disk.Cipher. They cannot import the real one, which belongs to cmd.
package ciphertest

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"errors"
	"io"
	"slices"
)

// Keys is a disk.Cipher whose keys are their names. The first one encrypts.
type Keys []string

func aeadOf(key string) cipher.AEAD {
	sum := sha256.Sum256([]byte(key))
	block, _ := aes.NewCipher(sum[:])              // the size is right
	aead, _ := cipher.NewGCMWithRandomNonce(block) // the block is AES
	return aead
}

// KeyID implements disk.Cipher.
func (k Keys) KeyID() string { return k[0] }

// HasKey implements disk.Cipher.
func (k Keys) HasKey(id string) bool { return slices.Contains(k, id) }

// Encrypt implements disk.Cipher.
func (k Keys) Encrypt(plain, context []byte) ([]byte, error) {
	return aeadOf(k[0]).Seal(nil, nil, plain, context), nil
}

// Decrypt implements disk.Cipher.
func (k Keys) Decrypt(encrypted, context []byte) (plain []byte, err error) {
	for _, key := range k {
		if plain, err = aeadOf(key).Open(nil, nil, encrypted, context); err == nil {
			break
		}
	}
	return plain, err
}

// stream collects its bytes until it is closed.
type stream struct {
	bytes.Buffer
	close func([]byte) error
}

// Close implements io.Closer.
func (s *stream) Close() error { return s.close(s.Bytes()) }

// EncryptStream implements disk.Cipher.
func (k Keys) EncryptStream(w io.Writer, context []byte) (io.WriteCloser, error) {
	return &stream{close: func(plain []byte) error {
		_, err := w.Write(aeadOf(k[0]).Seal(nil, nil, plain, context))
		return err
	}}, nil
}

// DecryptStream implements disk.Cipher.
func (k Keys) DecryptStream(r io.Reader, context []byte) (io.Reader, error) {
	encrypted, err := io.ReadAll(r)
	plain, wrong := k.Decrypt(encrypted, context)
	return bytes.NewReader(plain), errors.Join(err, wrong)
}
