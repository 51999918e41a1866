package message

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"os"
	"path/filepath"
	"strconv"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk/shared/durable"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

const (
	keyBytes       = 32
	signatureBytes = 12 // the part of the HMAC that is kept: 16 characters in base64
	minSecretBytes = 16
	keyFile        = "seal" // in the folder of the embedded server
)

// BlankSignature has the length of a signature.
const BlankSignature = "AAAAAAAAAAAAAAAA"

// Signer signs messages and verifies their signatures. A signature is an HMAC of the message's position and of its sequence
// number in the stream, so it is invalid on any other message, and on a copy at the end of the stream. All publishers of
// one stream use the same key.
type Signer struct {
	key      []byte
	macs     *sync.Pool // of *mac with the key, because setting one up costs more than a signature
	trustAll bool       // only Grove can publish to the stream, so Verify also accepts messages that were signed with another key
}

// mac is a keyed hash with room for its input and its result.
type mac struct {
	hash.Hash
	text [2 * sha256.Size]byte
}

func newSigner(key []byte) Signer {
	return Signer{key: key, macs: &sync.Pool{New: func() any { return &mac{Hash: hmac.New(sha256.New, key)} }}}
}

// Sign returns the signature of the message that has the given sequence number.
func (s Signer) Sign(sequence uint64, header nats.Header) string {
	m := s.mac()
	text := strconv.AppendUint(m.text[:0], sequence, 10)
	for _, name := range []string{HeaderZxid, HeaderIndex, HeaderSize, HeaderKind, HeaderSnapshot} {
		text = append(append(text, 0), header.Get(name)...)
	}
	return string(s.appendSum(nil, m, text))
}

// AppendSignature appends the line with the signature of a message that will get the given sequence number.
func (s Signer) AppendSignature(out []byte, sequence uint64, msg *Message) []byte {
	m := s.mac()
	text := strconv.AppendUint(m.text[:0], sequence, 10)
	for _, n := range [...]int64{msg.At.Zxid, int64(msg.At.Index), int64(msg.At.Size)} {
		text = strconv.AppendInt(append(text, 0), n, 10)
	}
	text = append(append(append(append(text, 0), msg.kind...), 0), msg.snapshot...)
	return append(s.appendSum(append(out, HeaderSignature+separator...), m, text), lineEnd...)
}

func (s Signer) mac() *mac {
	if s.macs == nil { // the zero Signer has the empty key
		return &mac{Hash: hmac.New(sha256.New, nil)}
	}
	return s.macs.Get().(*mac)
}

// appendSum appends the signature of a text, and gives m back to the pool.
func (s Signer) appendSum(out []byte, m *mac, text []byte) []byte {
	m.Reset()
	m.Write(text)
	out = base64.RawURLEncoding.AppendEncode(out, m.Sum(m.text[:0])[:signatureBytes])
	if s.macs != nil {
		s.macs.Put(m)
	}
	return out
}

// Verify returns the position of the message with the given sequence number. It returns false if another program has
// published the message.
func (s Signer) Verify(sequence uint64, header nats.Header) (at Position, ok bool) {
	if !s.trustAll && !hmac.Equal([]byte(header.Get(HeaderSignature)), []byte(s.Sign(sequence, header))) {
		return Position{}, false
	}
	at, err := PositionOf(header)
	return at, err == nil
}

// SecretSigner returns the signer for a stream on an external server. It derives the key from the stream's name and the
// secret in the file. If file is "", anyone can compute the key: it then protects against mistakes, but not against
// attacks.
func SecretSigner(stream, file string) (Signer, error) {
	var secret []byte
	if file != "" {
		text, err := os.ReadFile(file)
		if decoded, notText := textfile.Decode(file, text); notText == nil { // a secret may also be random bytes
			text = []byte(decoded)
		}
		if secret = bytes.TrimSpace(text); err == nil && len(secret) < minSecretBytes {
			err = fmt.Errorf("%s has %d bytes, and must have at least %d", file, len(secret), minSecretBytes)
		}
		if err != nil {
			return Signer{}, fmt.Errorf("secret: %w", err)
		}
	}
	key := sha256.Sum256(fmt.Appendf(nil, "%q %q", stream, secret))
	return newSigner(key[:]), nil
}

// ClusterSigner returns the signer for a stream in a NATS cluster of embedded servers. It accepts any signature, because
// these servers let only Grove publish to the stream.
func ClusterSigner(stream string) Signer {
	key := sha256.Sum256([]byte(stream))
	s := newSigner(key[:])
	s.trustAll = true
	return s
}

// KeyFile returns the file in which [StoredSigner] keeps its key.
func KeyFile(dir string) string { return filepath.Join(dir, keyFile) }

// StoredSigner returns the signer for a standalone embedded server. It keeps a random key in the server's folder, and
// creates the key if it is missing. The caller must hold the lock of the folder.
func StoredSigner(dir string) (Signer, error) {
	file := KeyFile(dir)
	key, err := os.ReadFile(file)
	if errors.Is(err, os.ErrNotExist) {
		key = make([]byte, keyBytes)
		_, _ = rand.Read(key) // never fails
		err = durable.WriteFile(file, key, 0o600)
	}
	if err == nil && len(key) != keyBytes {
		err = fmt.Errorf("%s has %d bytes, and must have %d", file, len(key), keyBytes)
	}
	if err != nil {
		return Signer{}, fmt.Errorf("store_dir: key of the seals: %w", err)
	}
	return newSigner(key), nil
}
