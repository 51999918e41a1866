package changelog

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"

	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/replica/disk"
)

// Verify reads the files in the data folder of a stopped server, and returns the first damage or error. It stops at synced,
// the zxid of the newest snapshot: a power cut may destroy later blocks, and a start writes them again. Of a file whose key
// the cipher lacks, it compares only the checksums.
func Verify(dataDir string, cipher disk.Cipher, synced int64) error {
	dir := filepath.Join(dataDir, Folder)
	paths, err := listFiles(dir)
	if err != nil {
		return err
	}
	beginsLater := func(path string) bool { return path > newFile(dir, synced, "").path }
	var before *block
	for i, path := range paths {
		if beginsLater(path) || synced == 0 {
			break
		}
		blocks, err := scanFile(path)
		for _, b := range blocks {
			if before != nil && before.last != b.after {
				return missing(dir, before, b)
			}
			if b.last.zxid > synced {
				return nil
			}
			if err := b.verify(cipher); err != nil {
				return err
			}
			before = b
			if b.last.zxid == synced {
				return nil
			}
		}
		// The snapshot's last change can lie before its zxid, so the unsynced blocks can begin anywhere in the last synced file.
		torn := errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, errBlank)
		if torn && (i == len(paths)-1 || beginsLater(paths[i+1])) {
			break
		} else if err != nil {
			return err
		}
	}
	return nil
}

// sector is the least that a disk writes at once.
const sector = 512

var errBlank = errors.New("it has only zeros there")

// whyWrong returns the cause of a wrong header at an offset: errBlank if it has a part in a sector that was never written.
func whyWrong(header []byte, offset int64) error {
	first := min(len(header), int(sector-offset%sector))
	for _, part := range [...][]byte{header[:first], header[first:]} {
		if len(part) > 0 && len(bytes.Trim(part, "\x00")) == 0 {
			return errBlank
		}
	}
	return blockfiles.ErrChecksum
}

// verify reads the block as far as the cipher allows.
func (b *block) verify(cipher disk.Cipher) error {
	_, err := b.read(cipher, 0)
	if errors.Is(err, blockfiles.ErrNoKey) {
		return nil
	}
	return err
}
