package disk

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"github.com/grove-coordination/grove/core/replica/internal/entrysum"
)

// Cipher encrypts and authenticates what a node stores. It has one key that encrypts, and may have others that only decrypt.
// Any goroutine may call it.
//
// A context is authenticated and not stored: decryption fails unless it gets the context of the encryption.
type Cipher interface {
	// KeyID returns the name of the key that encrypts, which is no secret. It is "" if the Cipher only decrypts.
	KeyID() string
	// HasKey reports whether the Cipher can decrypt what the named key has encrypted.
	HasKey(id string) bool

	// Encrypt returns the encrypted form of a record.
	Encrypt(plain, context []byte) ([]byte, error)
	// Decrypt returns the record that Encrypt has got.
	Decrypt(encrypted, context []byte) ([]byte, error)

	// EncryptStream returns a writer that encrypts into w. Closing it ends the stream, and does not close w.
	EncryptStream(w io.Writer, context []byte) (io.WriteCloser, error)
	// DecryptStream returns a reader of what EncryptStream has got. The reader fails if the stream was changed or cut off.
	DecryptStream(r io.Reader, context []byte) (io.Reader, error)
}

// ErrKey is in the error of Open and OpenEncryptedFolder when the folder is encrypted with a key that the Cipher lacks.
// They have changed nothing then.
var ErrKey = errors.New("the data folder is encrypted")

// keyKeys is the key in the meta store for the ids of the keys with which the folder is encrypted, with a line break
// between them. The id "" stands for clear text. There are several ids only while the folder is being rewritten.
var keyKeys = []byte("GroveKeys")

// encryption turns entries into their stored form and back.
type encryption struct {
	cipher Cipher   // nil: there is no key
	keys   []string // the value of keyKeys. It changes only while the store opens
}

// readEncryption checks that a cipher can read a folder.
func readEncryption(meta types.MetaStore, cipher Cipher, dir string) (*encryption, error) {
	value, err := meta.GetStable(keyKeys)
	if err != nil {
		return nil, fmt.Errorf("log: read %s: %w", keyKeys, err)
	}
	e := &encryption{cipher: cipher, keys: strings.Split(string(value), "\n")}
	for _, id := range e.keys {
		switch {
		case id == "":
		case cipher == nil:
			return nil, fmt.Errorf("%w: %s needs the key %s, and no key is given: set data.key_file or data.key_command", ErrKey, dir, id)
		case !cipher.HasKey(id):
			return nil, fmt.Errorf("%w: %s needs the key %s, which is not among the given keys", ErrKey, dir, id)
		}
	}
	return e, nil
}

// key returns the id of the key that encrypts, or "" if the node writes clear text.
func (e *encryption) key() string {
	if e.cipher == nil {
		return ""
	}
	return e.cipher.KeyID()
}

// isCurrent reports whether all data has the present key.
func (e *encryption) isCurrent() bool { return slices.Equal(e.keys, []string{e.key()}) }

// accepts reports whether the folder may have data with a key. Clear text in an encrypted folder is forged.
func (e *encryption) accepts(key string) bool { return slices.Contains(e.keys, key) }

// setKeys notes which keys the folder may have.
func (e *encryption) setKeys(meta types.MetaStore, keys ...string) error {
	e.keys = keys
	return meta.SetStable(keyKeys, []byte(strings.Join(keys, "\n")))
}

// entryContext binds the data of an entry to its place.
func entryContext(e *raft.Log) []byte {
	return append(position{e.Term, e.Index}.encode(), byte(e.Type))
}

// encrypt returns entries, which have their checksums, in the stored form.
func (e *encryption) encrypt(entries []*raft.Log) (stored []*raft.Log, err error) {
	if e.key() == "" {
		return entries, nil
	}
	for _, plain := range entries {
		encrypted := *plain
		if encrypted.Data, err = e.cipher.Encrypt(plain.Data, entryContext(plain)); err != nil {
			return nil, err
		}
		encrypted.Extensions = nil // the checksum of clear text would help to guess it
		entrysum.Add(&encrypted, entrysum.Encrypted)
		stored = append(stored, &encrypted)
	}
	return stored, nil
}

// decrypt turns a stored entry, whose checksum is right, into the entry that encrypt has got.
func (e *encryption) decrypt(entry *raft.Log) (err error) {
	switch encrypted := len(entry.Extensions) > 0 && entrysum.Form(entry.Extensions[0]) == entrysum.Encrypted; {
	case !encrypted && !e.accepts(""):
		return errors.New("it is not encrypted")
	case encrypted && e.cipher == nil:
		return errors.New("it is encrypted, and the folder names no key")
	case encrypted:
		if entry.Data, err = e.cipher.Decrypt(entry.Data, entryContext(entry)); err != nil {
			return fmt.Errorf("it cannot be decrypted: %w", err)
		}
		entry.Extensions = nil
	}
	entrysum.Add(entry, entrysum.Plain)
	return nil
}
