package revisions

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/replica/disk"
)

// tornFile is a file that Load could not read. After a power cut that is usual for the newest ones, so the first state
// decides whether it is damage.
type tornFile struct {
	header
	cause error
}

// Load reads the headers of all files, and rewrites the files that have another key than the present one. It deletes those
// that are damaged, or have a key that the data folder does not accept. The caller calls it before all other methods.
func (k *Archive) Load(accepts func(key string) bool) error {
	w := <-k.writer
	defer func() { k.writer <- w }()
	entries, err := os.ReadDir(k.folder.Path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	var found []*block
	var torn []tornFile
	for _, e := range entries {
		if err != nil || e.IsDir() {
			continue
		}
		named, ours := parseName(e.Name())
		if ours {
			var b *block
			if b, err = w.load(e.Name(), accepts); err == nil {
				found = append(found, b)
				continue
			} else if !errors.Is(err, disk.ErrDamaged) {
				continue
			}
			torn = append(torn, tornFile{named, err})
		}
		err = os.Remove(filepath.Join(k.folder.Path, e.Name()))
		if errors.Is(err, os.ErrNotExist) { // a rewrite has used an unfinished file
			err = nil
		}
	}
	if err == nil && k.folder.Unsynced() {
		err = disk.SyncDir(k.folder.Path)
	}
	if err != nil {
		return fmt.Errorf("earlier revisions: %w", err)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.found, k.torn = found, torn
	return nil
}

// load returns the block of a file, after it has rewritten the file if need be.
func (w *writer) load(name string, accepts func(key string) bool) (*block, error) {
	path := filepath.Join(w.folder.Path, name)
	h, key, size, err := readHeader(path)
	if err != nil || key == blockfiles.KeyOf(w.folder.Cipher) {
		return &block{header: h, size: size}, err
	}
	if !accepts(key) {
		return nil, blockfiles.Damaged(path, 0, errors.New("it is not encrypted like the data folder"))
	}
	_, p, err := readFile(w.folder.Path, h, w.folder.Cipher)
	if err != nil {
		return nil, err
	}
	if size, err = w.store(h, p.content); err != nil { // it must not stay with clear text or an old key
		return nil, blockfiles.Damaged(path, 0, err)
	}
	return &block{header: h, size: size}, nil
}

// Verify reads the files in the data folder of a stopped server, and returns the first damage or error. It skips the files
// after synced, the zxid of the newest snapshot, and those that begin with zeros: a power cut may destroy these, and a start
// writes them again. Of a file whose key the cipher lacks, it compares only the checksums.
func Verify(dataDir string, cipher disk.Cipher, synced int64) error {
	dir := filepath.Join(dataDir, folderName)
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if _, ours := parseName(e.Name()); !ours {
			continue
		}
		h, _, _, err := readHeader(filepath.Join(dir, e.Name()))
		if err == nil && h.firstZxid <= synced {
			_, _, err = readFile(dir, h, cipher)
		}
		if err != nil && !errors.Is(err, blockfiles.ErrNoKey) && !errors.Is(err, errBlank) {
			return err
		}
	}
	return err
}
