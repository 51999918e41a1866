package changelog

import (
	"errors"
	"io"
	"path/filepath"

	"github.com/grove-coordination/grove/core/replica/disk"
)

// Verify reads the files in the data folder of a stopped server, and returns the first damage or error. A last block that a
// crash has cut off is none. Of a file whose key the cipher lacks, it compares only the checksums.
func Verify(dataDir string, cipher disk.Cipher) error {
	dir := filepath.Join(dataDir, Folder)
	paths, err := listFiles(dir)
	if err != nil {
		return err
	}
	var before *block
	for i, path := range paths {
		blocks, err := scanFile(path)
		for _, b := range blocks {
			if before != nil && before.last != b.after {
				return missing(dir, before, b)
			}
			if err := b.verify(cipher); err != nil {
				return err
			}
			before = b
		}
		if err != nil && (i < len(paths)-1 || !errors.Is(err, io.ErrUnexpectedEOF)) {
			return err
		}
	}
	return nil
}

// verify reads the block as far as the cipher allows.
func (b *block) verify(cipher disk.Cipher) (err error) {
	if key := b.file.key; key == "" || cipher != nil && cipher.HasKey(key) {
		_, err = b.read(cipher)
	} else {
		_, err = b.readStored()
	}
	return err
}
