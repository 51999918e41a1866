package offline

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"

	"github.com/klauspost/compress/zstd"

	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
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

	f      storage.Appender
	z      *zstd.Encoder
	keys   backupkey.Keys
	cipher disk.Cipher // of the last label that Append has written; nil before that
}

// CreateChanges begins a file of changes.
func CreateChanges(store storage.Store, name string, head ChangesHead, keys backupkey.Keys) (*Changes, error) {
	text, err := json.Marshal(head)
	if err != nil {
		return nil, err
	}
	c := &Changes{ChangesHead: head, Encrypted: keys.Name() != "", z: blockEncoder(), keys: keys}
	version := uint32(clearVersion)
	if c.Encrypted {
		version = encryptedVersion
	}
	begin := appendBlock(binary.BigEndian.AppendUint32([]byte(changesMagic), version), c.z.EncodeAll(text, nil))
	c.Size = int64(len(begin))
	if c.f, err = store.Create(name, begin); err != nil {
		return nil, err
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
func ContinueChanges(store storage.Store, name string, keys backupkey.Keys) (*Changes, error) {
	c := &Changes{z: blockEncoder(), Size: changesBegin, keys: keys}
	for b, err := range readBlocks(store, name, nil) {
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
	if c.f, err = store.Continue(name, c.Size); err != nil {
		return nil, err
	}
	return c, nil
}

// Append adds entries, which must follow on the last one. They are durable when it returns. The keys must encrypt if the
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
		return c.write(packed, c.Index)
	}
	if c.cipher == nil {
		if err := c.writeLabel(before.Index); err != nil {
			return err
		}
	}
	encrypted, err := encryptBlock(c.cipher, packed, before, c.ChangesHead)
	if err != nil {
		return err
	}
	return c.write(encrypted, c.Index)
}

// writeLabel chooses the cipher for the next blocks, and tells readers about it.
func (c *Changes) writeLabel(index uint64) error {
	cipher, label, err := c.keys.NewCipher()
	if err != nil {
		return err
	}
	text, err := json.Marshal(label)
	if err != nil {
		return err
	}
	c.cipher = cipher
	return c.write(append([]byte(labelMark), text...), index)
}

// write appends a block with these bytes, after which the file ends at a log index.
func (c *Changes) write(content []byte, index uint64) error {
	block := appendBlock(make([]byte, 0, blockHead+len(content)), content)
	c.Size += int64(len(block))
	return c.f.Append(block, index)
}

func appendBlock(b, content []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(content)))
	return append(binary.BigEndian.AppendUint32(b, crc32.Checksum(content, castagnoli)), content...)
}

// IsFull reports whether the file is larger than maxSize, or has too many objects.
func (c *Changes) IsFull(maxSize int64) bool { return c.Size > maxSize || c.f.IsFull() }

// Check returns an error unless the store still has the whole file. It also works after Close.
func (c *Changes) Check() error { return c.f.Check() }

// Close closes the file.
func (c *Changes) Close() error { return c.f.Close() }
