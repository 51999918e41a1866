package offline

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core/replica/disk"
)

// An encrypted saved file has version 2. In place of the zstd stream of version 1 it has:
//
//	4  length of the cover
//	   a cover, as JSON
//	   the zstd stream, encrypted with the bytes of the cover as its context
//
// The SHA-256 at its end covers the encrypted bytes. So a reader needs no key to find damage, and cannot take damage for a
// wrong key.
const (
	encryptedVersion = 2

	maxCover = 1 << 20
)

// cover is what an encrypted file shows without a key. 'grove backup follow' needs the head, and may be unable to decrypt.
type cover struct {
	Head  Head            `json:"head"`
	Label backupkey.Label `json:"label"`

	raw []byte // as the file has it
}

// IsKeyError reports whether an error means that a key is wrong or missing.
func IsKeyError(err error) bool {
	_, ok := errors.AsType[backupkey.Error](err)
	return ok || errors.Is(err, disk.ErrKey)
}

// adviseKeyFlags adds to the error about an encrypted data folder how a command gets the keys, if it has none.
func adviseKeyFlags(err error, keys backupkey.Keys) error {
	if errors.Is(err, disk.ErrKey) && keys.DataRing() == nil {
		return fmt.Errorf("%w, and name that configuration with --config", err)
	}
	return err
}

// writeEncrypted writes the cover of a saved file and its encrypted frames.
func writeEncrypted(w io.Writer, p point, keys backupkey.Keys) error {
	cipher, label, err := keys.NewCipher()
	if err != nil {
		return err
	}
	raw, err := json.Marshal(cover{Head: p.about(), Label: label})
	if err != nil {
		return err
	}
	if len(raw) > maxCover {
		return errors.New("there are too many public keys")
	}
	if _, err := w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(raw))), raw...)); err != nil {
		return err
	}
	encrypted, err := cipher.EncryptStream(w, raw)
	if err != nil {
		return err
	}
	if err := writeCompressed(encrypted, p); err != nil {
		return err
	}
	return encrypted.Close()
}

// readCover reads what follows on the version of an encrypted file.
func readCover(r io.Reader) (c cover, err error) {
	var length uint32
	err = binary.Read(r, binary.BigEndian, &length)
	if errors.Is(err, storage.ErrStore) {
		return c, err
	}
	if err != nil || length > maxCover {
		return c, fmt.Errorf("%w: it has no head", errFile)
	}
	c.raw = make([]byte, length)
	if _, err = io.ReadFull(r, c.raw); err == nil {
		err = json.Unmarshal(c.raw, &c)
	}
	if err != nil {
		return c, fmt.Errorf("%w: %w", errFile, err)
	}
	c.Head.Encrypted = c.Label.Name
	return c, nil
}

// decrypt returns the zstd stream that follows on the cover.
func (c cover) decrypt(r io.Reader, keys backupkey.Keys) (io.Reader, error) {
	cipher, err := keys.Cipher(c.Label)
	if err == nil {
		r, err = cipher.DecryptStream(r, c.raw)
	}
	if err != nil && !IsKeyError(err) {
		return nil, fmt.Errorf("%w: %w", errFile, err)
	}
	return r, err
}

// An encrypted file of changes has version 2. Its first block is that of version 1. The bytes of the others are one of
// these:
//
//	"GKEY"  a backupkey.Label, as JSON, for the blocks that follow. Each run of 'grove backup follow' writes one.
//	"GENC"  index and term of the last entry, 8 bytes each; the bytes of a block of version 1, encrypted
//
// So the command continues a file that it cannot decrypt. The context of the encryption has the positions before and after
// the block: no block can be moved, or left out before another one.
const (
	labelMark     = "GKEY"
	encryptedMark = "GENC"
	positionSize  = 16
)

func appendPosition(b []byte, at ChangesHead) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, at.Index), at.Term)
}

func blockContext(before, after ChangesHead) []byte {
	return appendPosition(appendPosition([]byte("changes of "+before.Cluster), before), after)
}

// encryptBlock returns the bytes of a block with the compressed entries between two positions.
func encryptBlock(cipher disk.Cipher, packed []byte, before, after ChangesHead) ([]byte, error) {
	encrypted, err := cipher.Encrypt(packed, blockContext(before, after))
	return slices.Concat(appendPosition([]byte(encryptedMark), after), encrypted), err
}

// blockDecrypter reads the blocks of an encrypted file of changes that follow on the first.
type blockDecrypter struct {
	keys *backupkey.Keys // nil: it reads only the positions

	label  *backupkey.Label
	cipher disk.Cipher // of label; nil until a block needs it
}

// read moves a position to the end of a block, and returns the block's compressed entries, if it has any.
func (d *blockDecrypter) read(block []byte, at *ChangesHead) (packed []byte, err error) {
	mark, rest := string(block[:min(len(block), len(labelMark))]), block[min(len(block), len(labelMark)):]
	if mark == labelMark {
		d.label, d.cipher = new(backupkey.Label), nil
		return nil, json.Unmarshal(rest, d.label)
	}
	if mark != encryptedMark || len(rest) < positionSize || d.label == nil {
		return nil, errors.New("a block is not encrypted")
	}
	before := *at
	at.Index, at.Term = binary.BigEndian.Uint64(rest), binary.BigEndian.Uint64(rest[8:])
	if d.keys == nil {
		return nil, nil
	}
	if d.cipher == nil {
		if d.cipher, err = d.keys.Cipher(*d.label); err != nil {
			return nil, err
		}
	}
	return d.cipher.Decrypt(rest[positionSize:], blockContext(before, *at))
}
