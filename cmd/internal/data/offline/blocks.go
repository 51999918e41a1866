package offline

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"

	"github.com/klauspost/compress/zstd"

	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core/replica/disk"
)

// blockHead is the size of a block's length and checksum.
const blockHead = 8

// A crash can leave the last block of a file of changes in these states. So can damage.
var (
	errIncomplete = errors.New("the last block is not complete")
	errLastBlock  = errors.New("the checksum of the last block does not match")
)

var errBlockSum = errors.New("the checksum does not match")

// isTorn reports whether an error concerns only the last block of a file.
func isTorn(err error) bool { return errors.Is(err, errIncomplete) || errors.Is(err, errLastBlock) }

// block is a part of a file of changes.
type block struct {
	number  int
	end     int64       // offset in the file
	head    ChangesHead // in an encrypted file, the position after this block; otherwise that of the first block
	content []byte

	encrypted bool // the file is
}

// readBlocks reads a file of changes up to the first error. Without keys, the blocks of an encrypted file have no content.
func readBlocks(store storage.Store, name string, keys *backupkey.Keys) iter.Seq2[block, error] {
	return func(yield func(block, error) bool) {
		var b block
		f, closer, err := store.OpenGrowing(name)
		if err != nil {
			yield(b, err)
			return
		}
		defer closer.Close()
		if b.encrypted, err = checkBegin(f, changesMagic); err != nil {
			yield(b, inFile(name, err))
			return
		}
		z, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(2*maxFrame))
		if err != nil {
			yield(b, err)
			return
		}
		defer z.Close()
		decrypter := &blockDecrypter{keys: keys}
		for b.end = changesBegin; b.end < f.Size() || b.number == 0; b.number++ {
			err := b.next(f, z, decrypter)
			if isTorn(err) && b.number == 0 {
				err = fmt.Errorf("%s: %w: it has no head", name, errFile)
			} else if isTorn(err) || isUnreadable(err) {
				err = inFile(name, fmt.Errorf("from byte %d on: %w", b.end, err))
			} else if err != nil {
				err = fmt.Errorf("%s: %w: from byte %d on: %w", name, errFile, b.end, err)
			}
			if !yield(b, err) || err != nil {
				return
			}
		}
	}
}

// checkBegin reads what a file begins with, and reports whether the file is encrypted.
func checkBegin(r io.Reader, magic string) (encrypted bool, err error) {
	begin := make([]byte, len(magic)+4)
	n, err := io.ReadFull(r, begin)
	if errors.Is(err, storage.ErrStore) {
		return false, err
	}
	if err != nil || string(begin[:len(magic)]) != magic {
		return false, fmt.Errorf("%w: it begins with %.8q", errFile, begin[:n])
	}
	version := binary.BigEndian.Uint32(begin[len(magic):])
	if version != clearVersion && version != encryptedVersion {
		return false, fmt.Errorf("%w: unknown format version %d", errFile, version)
	}
	return version == encryptedVersion, nil
}

// next reads the block that begins where b ends.
func (b *block) next(f *io.SectionReader, z *zstd.Decoder, decrypter *blockDecrypter) error {
	packed, err := readPacked(f, b.end)
	if isTorn(err) {
		return cmp.Or(checkNoBlockAfter(f, b.end), err)
	}
	if err != nil {
		return err
	}
	length := int64(len(packed))
	if b.encrypted && b.number > 0 {
		if packed, err = decrypter.read(packed, &b.head); err != nil {
			return err
		}
	}
	if b.content, err = z.DecodeAll(packed, nil); err == nil && b.number == 0 {
		err = json.Unmarshal(b.content, &b.head)
	}
	if err == nil {
		b.end += blockHead + length
	}
	return err
}

// readPacked returns the compressed bytes of the block at an offset, and compares their checksum.
func readPacked(f *io.SectionReader, at int64) ([]byte, error) {
	if at+blockHead > f.Size() {
		return nil, errIncomplete
	}
	var head [blockHead]byte
	if _, err := f.ReadAt(head[:], at); err != nil {
		return nil, err
	}
	length := int64(binary.BigEndian.Uint32(head[:]))
	end := at + blockHead + length
	if length == 0 || end > f.Size() {
		return nil, errIncomplete
	}
	packed := make([]byte, length)
	switch _, err := f.ReadAt(packed, at+blockHead); {
	case err != nil:
		return nil, err
	case crc32.Checksum(packed, castagnoli) == binary.BigEndian.Uint32(head[4:]):
		return packed, nil
	case end == f.Size():
		return nil, errLastBlock
	}
	return nil, errBlockSum
}

// zstdMagic begins compressed bytes.
const zstdMagic = "\x28\xb5\x2f\xfd"

// checkNoBlockAfter returns an error if a whole block may begin after an offset. A crash leaves no block after a torn block.
func checkNoBlockAfter(f *io.SectionReader, at int64) error {
	rest := bufio.NewReader(io.NewSectionReader(f, at, f.Size()-at))
	for ; ; at++ {
		head, err := rest.Peek(blockHead + len(zstdMagic))
		if errors.Is(err, io.EOF) && !isUnreadable(err) {
			return nil
		}
		if err != nil {
			return err
		}
		if mark := string(head[blockHead:]); mark == zstdMagic || mark == labelMark || mark == encryptedMark {
			if _, err := readPacked(f, at); err == nil {
				return errors.New("the length of a block is wrong")
			} else if !isTorn(err) && !errors.Is(err, errBlockSum) {
				return err
			}
		}
		_, _ = rest.Discard(1) // Peek has seen the byte
	}
}

// entries are those of the log in a block.
func (b *block) entries() iter.Seq2[disk.Stored, error] {
	return func(yield func(disk.Stored, error) bool) {
		for rest := b.content; len(rest) > 0; {
			s, more, err := disk.DecodeFramed(rest)
			if !yield(s, err) || err != nil {
				return
			}
			rest = more
		}
	}
}
