package disk

import "io"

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
