package changelog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/replica/disk"
)

const (
	// Folder is the name of the folder with the files, in the data folder.
	Folder = "changes"

	fileStart = "GCHG\x01" // the magic and the version
)

// file describes one file of blocks.
type file struct {
	path string
	key  string // the id of the key that encrypts its blocks; "" for clear text
}

func newFile(dir string, after int64, key string) *file {
	return &file{path: filepath.Join(dir, fmt.Sprintf("%016x", after)), key: key}
}

// head returns what comes before the blocks.
func (f *file) head() ([]byte, error) { return blockfiles.EndHeader([]byte(fileStart), f.key) }

// headSize returns the offset of the first block.
func (f *file) headSize() int64 { return int64(len(fileStart) + blockfiles.KeyOverhead + len(f.key)) }

// listFiles returns the paths of the finished files in a folder, oldest first.
func listFiles(dir string) (paths []string, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if e.Type().IsRegular() && !strings.HasSuffix(e.Name(), blockfiles.Unfinished) {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths, err
}

// scanFile reads the headers of a file. With an error, it also returns the blocks before the place that it cannot read.
func scanFile(path string) (blocks []*block, err error) {
	in, err := os.Open(path)
	if err != nil {
		return nil, blockfiles.ReadError(path, 0, err)
	}
	defer in.Close()
	info, err := in.Stat()
	if err != nil {
		return nil, err
	}
	b := make([]byte, len(fileStart)+blockfiles.KeyOverhead+blockfiles.MaxKey)
	if n, err := in.ReadAt(b, 0); err != nil && (n == 0 || !errors.Is(err, io.EOF)) {
		return nil, blockfiles.ReadError(path, 0, err)
	}
	key, size, err := blockfiles.ParseHeaderEnd(b, len(fileStart))
	if err != nil || !bytes.HasPrefix(b, []byte(fileStart)) {
		return nil, blockfiles.Damaged(path, 0, whyWrong(b[:size], 0))
	}
	f := &file{path: path, key: key}
	for offset := f.headSize(); offset < info.Size(); offset = blocks[len(blocks)-1].end() {
		if _, err := in.ReadAt(b[:headerSize], offset); err != nil {
			return blocks, blockfiles.ReadError(path, offset, err)
		}
		h, ok := parseHeader(b)
		next := &block{header: h, file: f, offset: offset}
		if !ok {
			return blocks, blockfiles.Damaged(path, offset, whyWrong(b[:headerSize], offset))
		}
		if next.end() > info.Size() {
			return blocks, blockfiles.Damaged(path, offset, io.ErrUnexpectedEOF)
		}
		blocks = append(blocks, next)
	}
	return blocks, nil
}

// copyBlocks writes blocks into a new file with the present key, and returns their new places. It leaves out a damaged
// block and all before it, and passes the damage to report. The copy may replace the file of the blocks.
func copyBlocks(blocks []*block, cipher disk.Cipher, report func(damage error)) (copies []*block, err error) {
	to := newFile(filepath.Dir(blocks[0].file.path), blocks[0].after.zxid, blockfiles.KeyOf(cipher))
	out, err := os.OpenFile(to.path+blockfiles.Unfinished, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	defer os.Remove(out.Name())
	defer out.Close()
	stored, err := to.head()
	if err != nil {
		return nil, err
	}
	if _, err := out.Write(stored); err != nil {
		return nil, err
	}
	offset := int64(len(stored))
	for i, b := range blocks {
		content, err := b.readCompressed(cipher)
		if errors.Is(err, disk.ErrDamaged) {
			report(err)
			if i == len(blocks)-1 {
				return nil, nil
			}
			return copyBlocks(blocks[i+1:], cipher, report)
		}
		moved := &block{header: b.header, file: to, offset: offset, before: b.before}
		if err == nil {
			stored, err = seal(stored, &moved.header, content, cipher)
		}
		if err == nil {
			_, err = out.Write(stored)
		}
		if err != nil {
			return nil, err
		}
		copies, offset = append(copies, moved), moved.end()
	}
	if err := out.Sync(); err != nil {
		return nil, err
	}
	if err := disk.Rename(out.Name(), to.path); err != nil {
		return nil, err
	}
	return copies, nil
}

// removeOthers deletes all files of a folder that have none of the blocks, oldest first.
func removeOthers(dir string, blocks []*block) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	needed := make(map[string]bool)
	for _, b := range blocks {
		needed[b.file.path] = true
	}
	for _, e := range entries {
		if path := filepath.Join(dir, e.Name()); !needed[path] && !e.IsDir() {
			err = errors.Join(err, os.Remove(path))
		}
	}
	return err
}
