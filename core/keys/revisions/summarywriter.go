package revisions

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/feed/blockfiles"
)

const (
	leavesPerBlock = 64        // a leaf is full at this part of the size of a block
	leafPerKey     = 32        // and at this multiple of its first key, which stays in memory
	heldPerBlock   = 512       // a summary within this part of the size of a block needs no file
	writeSize      = 256 << 10 // the bytes that a summaryWriter collects for one write
)

// summaryWriter makes one summary. After a failure it ignores all changes.
type summaryWriter struct {
	archive *Archive
	summary *summary // its name is that which a file would get
	err     error

	content, compressed []byte // of the last leaf
	full                int    // the size of its content at which that leaf ends
	unwritten           []byte
	file                *os.File // nil before the first write
}

// add appends a change, whose key follows all earlier ones.
func (w *summaryWriter) add(c *change) {
	if w.err != nil || c.before.Writes == 0 && !c.exists {
		return
	}
	s := w.summary
	if len(w.content) == 0 {
		l := leaf{growth: s.growth, offset: s.size}
		if len(s.leaves) > 0 {
			l.first = strings.Clone(c.before.Key)
		}
		s.leaves, w.full = append(s.leaves, l), max(w.archive.blockSize/leavesPerBlock, leafPerKey*len(c.before.Key))
	}
	w.content, s.growth = c.appendTo(w.content), s.growth+c.growth()
	if len(w.content) >= w.full {
		w.err = w.endLeaf()
	}
}

func (w *summaryWriter) endLeaf() (err error) {
	w.compressed, err = blockfiles.Compress(w.compressed, w.content)
	if err != nil {
		return err
	}
	sealed, checksum, err := blockfiles.Seal(w.compressed, leafContext, w.archive.folder.Cipher)
	if err != nil {
		return err
	}
	l := &w.summary.leaves[len(w.summary.leaves)-1]
	l.size, l.checksum = uint32(len(sealed)), checksum
	w.summary.size += int64(len(sealed))
	w.content, w.unwritten = w.content[:0], append(w.unwritten, sealed...)
	if len(w.unwritten) < writeSize {
		return nil
	}
	return w.write()
}

func (w *summaryWriter) write() (err error) {
	if w.file == nil {
		w.file, err = os.OpenFile(filepath.Join(w.archive.folder.Path, w.summary.name), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
		if err != nil {
			return err
		}
	}
	_, err = w.file.Write(w.unwritten)
	w.unwritten = w.unwritten[:0]
	return err
}

// finish completes the summary. If the caller or the writer has failed, it deletes the file and returns the error.
func (w *summaryWriter) finish(err error) error {
	s := w.summary
	err = errors.Join(err, w.err)
	if err == nil && len(w.content) > 0 {
		err = w.endLeaf()
	}
	if err == nil && s.size <= int64(w.archive.blockSize/heldPerBlock) {
		s.name, s.held = "", slices.Clone(w.unwritten)
	} else if err == nil {
		err = w.write()
	}
	s.leaves = slices.Clone(s.leaves) // without spare room
	if w.file == nil {
		return err
	}
	err = errors.Join(err, w.file.Close())
	if err != nil {
		_ = os.Remove(w.file.Name()) // or the next start does
	}
	return err
}
