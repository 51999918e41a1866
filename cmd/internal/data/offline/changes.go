package offline

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"

	"github.com/klauspost/compress/zstd"

	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/system/newfile"
	"github.com/grove-coordination/grove/core/replica/disk"
)

// A file of changes is, integers big-endian:
//
//	8  "GROVECHG"
//	4  version, 1; encrypted.go describes version 2
//	   blocks: length, 4 bytes; CRC-32C of what follows, 4 bytes; bytes, compressed with zstd
//
// The first block is a ChangesHead, as JSON. Each other has entries of the log, as disk.AppendFramed writes them, without a
// gap. A crash can leave an incomplete block at the end.
const (
	changesMagic = "GROVECHG"
	changesBegin = int64(len(changesMagic) + 4)
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ChangesHead says on which entry the changes follow.
type ChangesHead struct {
	Cluster string `json:"cluster"`
	Index   uint64 `json:"index"`
	Term    uint64 `json:"term"`
}

// Changes is a file of changes that grows.
type Changes struct {
	ChangesHead // of the last entry in the file, or before it
	Size        int64
	Encrypted   bool

	f      *os.File
	z      *zstd.Encoder
	keys   backupkey.Keys
	cipher disk.Cipher // of the last label that Append has written; nil before that
}

// CreateChanges begins a file of changes.
func CreateChanges(name string, head ChangesHead, keys backupkey.Keys) (*Changes, error) {
	text, err := json.Marshal(head)
	if err != nil {
		return nil, err
	}
	f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	c := &Changes{ChangesHead: head, Encrypted: keys.Name() != "", f: f, z: blockEncoder(), keys: keys}
	version := uint32(clearVersion)
	if c.Encrypted {
		version = encryptedVersion
	}
	_, err = f.Write(binary.BigEndian.AppendUint32([]byte(changesMagic), version))
	c.Size = changesBegin
	if err == nil {
		err = c.write(c.z.EncodeAll(text, nil))
	}
	if err == nil {
		err = newfile.SyncDir(filepath.Dir(name))
	}
	if err != nil {
		return nil, errors.Join(err, f.Close(), os.Remove(name))
	}
	return c, nil
}

func blockEncoder() *zstd.Encoder {
	z, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err != nil {
		panic(err) // the options are right
	}
	return z
}

// ContinueChanges opens a file of changes to append to it. An incomplete block at its end is cut off. It decrypts
// nothing, and keeps the keys for Append.
func ContinueChanges(name string, keys backupkey.Keys) (*Changes, error) {
	c := &Changes{z: blockEncoder(), Size: changesBegin, keys: keys}
	for b, err := range readBlocks(name, nil) {
		if isTorn(err) {
			break
		}
		if err != nil {
			return nil, err
		}
		if c.Size = b.end; b.number == 0 || b.encrypted {
			c.ChangesHead, c.Encrypted = b.head, b.encrypted
			continue
		}
		for s, err := range b.entries() {
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			c.Index, c.Term = s.Index, s.Term
		}
	}
	var err error
	if c.f, err = os.OpenFile(name, os.O_WRONLY, 0o600); err != nil {
		return nil, err
	}
	err = c.f.Truncate(c.Size)
	if err == nil {
		_, err = c.f.Seek(c.Size, io.SeekStart)
	}
	if err != nil {
		return nil, errors.Join(err, c.f.Close())
	}
	return c, nil
}

// Append adds entries, which must follow on the last one. They are on disk when it returns. The keys must encrypt if the
// file is encrypted, and only then.
func (c *Changes) Append(entries []disk.Stored) error {
	var block []byte
	before := c.ChangesHead
	for _, s := range entries {
		if s.Index != c.Index+1 || s.Term < c.Term {
			return fmt.Errorf("entry %d of term %d cannot follow on entry %d of term %d", s.Index, s.Term, c.Index, c.Term)
		}
		c.Index, c.Term = s.Index, s.Term
		block = disk.AppendFramed(block, s)
	}
	if block == nil {
		return nil
	}
	packed := c.z.EncodeAll(block, nil)
	if !c.Encrypted {
		return c.write(packed)
	}
	if c.cipher == nil {
		if err := c.writeLabel(); err != nil {
			return err
		}
	}
	encrypted, err := encryptBlock(c.cipher, packed, before, c.ChangesHead)
	if err != nil {
		return err
	}
	return c.write(encrypted)
}

// writeLabel chooses the cipher for the next blocks, and tells readers about it.
func (c *Changes) writeLabel() error {
	cipher, label, err := c.keys.NewCipher()
	if err != nil {
		return err
	}
	text, err := json.Marshal(label)
	if err != nil {
		return err
	}
	c.cipher = cipher
	return c.write(append([]byte(labelMark), text...))
}

// write appends a block with these bytes.
func (c *Changes) write(content []byte) error {
	block := binary.BigEndian.AppendUint32(make([]byte, 0, blockHead+len(content)), uint32(len(content)))
	block = append(binary.BigEndian.AppendUint32(block, crc32.Checksum(content, castagnoli)), content...)
	if _, err := c.f.Write(block); err != nil {
		return err
	}
	c.Size += int64(len(block))
	if _, err := os.Stat(c.f.Name()); err != nil { // writes to a deleted file succeed
		return err
	}
	return c.f.Sync()
}

// Close closes the file.
func (c *Changes) Close() error { return c.f.Close() }
