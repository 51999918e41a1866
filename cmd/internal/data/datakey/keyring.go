package datakey

import (
	"crypto/cipher"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	streaming "github.com/tink-crypto/tink-go/v2/streamingaead/subtle"
	"golang.org/x/crypto/chacha20poly1305"

	"github.com/grove-coordination/grove/core/replica/disk"
)

const segmentSize = 64 << 10

// An encrypted record has the ID of its key and a random nonce, which are its head, and then the output of
// XChaCha20-Poly1305.
const recordHead = idSize + chacha20poly1305.NonceSizeX

var (
	// ErrUnknownKey is in the error about data that names a key which the Keyring does not have.
	ErrUnknownKey = errors.New("the key is missing")

	errNoKey   = errors.New("no key encrypts")
	errChanged = errors.New("the encrypted data were changed")
)

// Keyring holds the keys of a key file: at most one that encrypts, and any number that only decrypt. It never changes, and
// any goroutine may call it. A nil Keyring has no keys.
type Keyring struct {
	current *ciphers // nil if no key encrypts
	older   []*ciphers
}

// ciphers holds one key and what is derived from it.
type ciphers struct {
	key     *key
	id      string
	prefix  [idSize]byte // the ID, with which all encrypted data begin
	records cipher.AEAD
	streams *streaming.AESGCMHKDF
}

func newCiphers(k *key) (c *ciphers, err error) {
	c = &ciphers{key: k, id: k.id(), prefix: [idSize]byte(k.derive("id"))}
	if c.records, err = chacha20poly1305.NewX(k.derive("records")); err != nil {
		return nil, err
	}
	c.streams, err = streaming.NewAESGCMHKDF(k.derive("streams"), "SHA256", keySize, segmentSize, 0)
	return c, err
}

// Cipher returns r as a disk.Cipher, which is nil if r is nil.
func (r *Keyring) Cipher() disk.Cipher {
	if r == nil {
		return nil
	}
	return r
}

// KeyID returns the ID of the key that encrypts, or "" if none does.
func (r *Keyring) KeyID() string {
	if r == nil || r.current == nil {
		return ""
	}
	return r.current.id
}

// IDs returns the IDs of all keys, first that of the key that encrypts.
func (r *Keyring) IDs() (ids []string) {
	if r == nil {
		return nil
	}
	if r.current != nil {
		ids = append(ids, r.current.id)
	}
	for _, c := range r.older {
		ids = append(ids, c.id)
	}
	return ids
}

// HasKey reports whether r has the key with an ID.
func (r *Keyring) HasKey(id string) bool { return slices.Contains(r.IDs(), id) }

// String returns the IDs, so that a Keyring in a message shows no key.
func (r *Keyring) String() string { return strings.Join(r.IDs(), ", ") }

// Secret derives a text for a purpose from the key that encrypts. It returns "" if no key encrypts. The text has 256 bits,
// and reveals neither the key nor the text for another purpose.
func (r *Keyring) Secret(purpose string) string {
	if r.KeyID() == "" {
		return ""
	}
	return r.current.secret(purpose)
}

// OlderSecrets returns what Secret would return for each key that only decrypts, in the order of the key file.
func (r *Keyring) OlderSecrets(purpose string) (secrets []string) {
	if r == nil {
		return nil
	}
	for _, c := range r.older {
		secrets = append(secrets, c.secret(purpose))
	}
	return secrets
}

func (c *ciphers) secret(purpose string) string {
	return hex.EncodeToString(c.key.derive("secret for " + purpose))
}

// find returns the key that encrypted data name in their first bytes.
func (r *Keyring) find(prefix [idSize]byte) (*ciphers, error) {
	if r != nil {
		if r.current != nil && r.current.prefix == prefix {
			return r.current, nil
		}
		for _, c := range r.older {
			if c.prefix == prefix {
				return c, nil
			}
		}
	}
	return nil, fmt.Errorf("%w: the data name key %x", ErrUnknownKey, string(prefix[:]))
}

// Encrypt implements disk.Cipher.
func (r *Keyring) Encrypt(plain, context []byte) ([]byte, error) {
	if r.KeyID() == "" {
		return nil, errNoKey
	}
	head := mapped(recordHead + len(plain) + chacha20poly1305.Overhead)[:recordHead]
	copy(head, r.current.prefix[:])
	_, _ = rand.Read(head[idSize:]) // it never fails
	return r.current.records.Seal(head, head[idSize:], plain, context), nil
}

// mapped returns new memory without page faults. Go cannot interrupt the cipher, so those of a large record would hold up
// the collector, and with it the heartbeats.
func mapped(size int) []byte {
	b := make([]byte, size)
	for at := 0; at < size; at += 4 << 10 {
		b[at] = 0
	}
	return b
}

// Decrypt implements disk.Cipher.
func (r *Keyring) Decrypt(encrypted, context []byte) ([]byte, error) {
	if len(encrypted) < idSize {
		return nil, errChanged
	}
	c, err := r.find([idSize]byte(encrypted))
	if err != nil {
		return nil, err
	}
	size := len(encrypted) - recordHead - chacha20poly1305.Overhead
	if size < 0 {
		return nil, errChanged
	}
	plain, err := c.records.Open(mapped(size)[:0], encrypted[idSize:recordHead], encrypted[recordHead:], context)
	if err != nil {
		return nil, errChanged
	}
	return plain, nil
}

// EncryptStream implements disk.Cipher.
func (r *Keyring) EncryptStream(w io.Writer, context []byte) (io.WriteCloser, error) {
	if r.KeyID() == "" {
		return nil, errNoKey
	}
	if _, err := w.Write(r.current.prefix[:]); err != nil {
		return nil, err
	}
	return r.current.streams.NewEncryptingWriter(w, context)
}

// DecryptStream implements disk.Cipher. The stream must end where from ends.
func (r *Keyring) DecryptStream(from io.Reader, context []byte) (io.Reader, error) {
	var prefix [idSize]byte
	if _, err := io.ReadFull(from, prefix[:]); err != nil {
		return nil, fmt.Errorf("the encrypted data have no header: %w", noEOF(err))
	}
	c, err := r.find(prefix)
	if err != nil {
		return nil, err
	}
	plain, err := c.streams.NewDecryptingReader(from, context)
	return plain, noEOF(err)
}

// noEOF keeps a caller from taking a stream that was cut off for a complete one.
func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
