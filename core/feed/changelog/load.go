package changelog

import (
	"errors"
	"fmt"
	"os"

	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/replica/disk"
)

// Load reads the headers of all files, and rewrites the files that have another key than the present one. It drops those
// with a key that the data folder does not accept. The caller calls it before Adopt and Run.
//
// Only a file that cannot be deleted is an error, because it might keep clear text or an old key.
func (l *Log) Load(accepts func(key string) bool) error {
	if l.cfg.Bytes == 0 {
		return os.RemoveAll(l.folder.Path)
	}
	var found []*block
	var torn []tear
	paths, err := listFiles(l.folder.Path)
	for _, path := range paths {
		blocks, scanErr := scanFile(path)
		found = append(found, l.withPresentKey(blocks, accepts)...)
		if errors.Is(scanErr, disk.ErrDamaged) {
			torn = append(torn, tear{len(found), scanErr})
		} else if scanErr != nil {
			l.cfg.Logger.Warn("a file of the change log cannot be read, and is dropped", "error", scanErr)
		}
	}
	if err = errors.Join(err, removeOthers(l.folder.Path, found)); err != nil {
		return fmt.Errorf("change log: %w", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.torn = torn
	for _, b := range found {
		l.index.add(b)
	}
	return nil
}

// tear is a place where Load could not read on. After a crash that is usual at the end, so Adopt decides whether it is
// damage.
type tear struct {
	before int // the number of blocks before it
	cause  error
}

// withPresentKey returns the blocks of a file, after it has rewritten the file if need be.
func (l *Log) withPresentKey(blocks []*block, accepts func(key string) bool) []*block {
	if len(blocks) == 0 || blocks[0].file.key == blockfiles.KeyOf(l.folder.Cipher) {
		return blocks
	}
	old := blocks[0].file
	if !accepts(old.key) {
		l.cfg.Logger.Warn("a file of the change log is not encrypted like the data folder, and is dropped", "file", old.path)
		return nil
	}
	copies, err := copyBlocks(blocks, l.folder.Cipher, l.folder.NoteDamage)
	if err != nil {
		l.cfg.Logger.Warn("a file of the change log cannot be rewritten with the present key, and is dropped", "error", err)
	}
	return copies
}
