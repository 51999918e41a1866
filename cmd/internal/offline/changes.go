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

	"github.com/grove-coordination/grove/core/replica/disk"
)

// A file of changes is, integers big-endian:
//
//	8  "GROVECHG"
//	4  version, 1
//	   blocks: length, 4 bytes; CRC-32C of what follows, 4 bytes; bytes, compressed with zstd
//
// The first block is a ChangesHead, as JSON. Each other has entries of the log, as disk.AppendFramed writes them, without a
// gap. A crash can leave an incomplete block at the end.
const (
	changesMagic   = "GROVECHG"
	changesVersion = 1
	changesBegin   = int64(len(changesMagic) + 4)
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
	f           *os.File
	z           *zstd.Encoder
}

// CreateChanges begins a file of changes.
func CreateChanges(name string, head ChangesHead) (*Changes, error) {
	text, err := json.Marshal(head)
	if err != nil {
		return nil, err
	}
	f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	c := &Changes{ChangesHead: head, f: f, z: blockEncoder()}
	_, err = f.Write(binary.BigEndian.AppendUint32([]byte(changesMagic), changesVersion))
	c.Size = changesBegin
	if err == nil {
		err = c.write(text)
	}
	if err == nil {
		err = disk.SyncDir(filepath.Dir(name))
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

// ContinueChanges opens a file of changes to append to it. An incomplete block at its end is cut off.
func ContinueChanges(name string) (*Changes, error) {
	c := &Changes{z: blockEncoder(), Size: changesBegin}
	for b, err := range readBlocks(name) {
		if isTorn(err) {
			break
		}
		if err != nil {
			return nil, err
		}
		if c.Size = b.end; b.number == 0 {
			c.ChangesHead = b.head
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

// Append adds entries, which must follow on the last one. They are on disk when it returns.
func (c *Changes) Append(entries []disk.Stored) error {
	var block []byte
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
	return c.write(block)
}

func (c *Changes) write(content []byte) error {
	block := c.z.EncodeAll(content, make([]byte, 8, 8+len(content)/2))
	binary.BigEndian.PutUint32(block, uint32(len(block)-8))
	binary.BigEndian.PutUint32(block[4:], crc32.Checksum(block[8:], castagnoli))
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
