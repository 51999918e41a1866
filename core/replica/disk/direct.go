package disk

import (
	"errors"
	"io"
	"syscall"
	"unsafe"
)

const (
	blockSize = 4096 // the unit and the alignment of a direct write

	// smallInARow is the number of small appends after which direct writes begin. The first buffered write after a direct one
	// has to read its block from the disk, so the two must not alternate.
	smallInARow = 32

	// zeroAhead is the length of a direct write that reaches a block which was never written. The first write to a block
	// also syncs the file system's metadata. With zeros behind the append, that happens once for all these blocks.
	zeroAhead = 32 * blockSize
)

// blockFile takes whole, aligned blocks. They are durable when WriteAt returns.
type blockFile interface {
	io.WriterAt
	io.Closer
}

// directWriter appends to a log file past the page cache, for as long as no append is larger than a block. One system call
// then writes and syncs. It fills the last block with zeros, which is what a log file has behind its end.
type directWriter struct {
	content io.ReaderAt               // the same file, through the page cache
	size    int64                     // of the file, which direct writes do not enlarge; 0 turns them off
	open    func() (blockFile, error) // opens the file for direct writes

	end    int64     // of the previous append
	small  int       // the small appends in a row
	file   blockFile // nil while writes are buffered
	zeroed int64     // direct writes have written the blocks up to here
	blocks []byte    // zeroAhead bytes; while file is open, they begin with the block in which end lies
}

// tryAppend must see every write to the file, and the earlier ones must be synced. If it returns false without an error,
// the caller has to write and sync p itself.
func (w *directWriter) tryAppend(p []byte, off int64) (durable bool, err error) {
	follows := off == w.end
	w.end = off + int64(len(p))
	used := int(off % blockSize)
	start, length := off-int64(used), (used+len(p)+blockSize-1)/blockSize*blockSize
	if !follows || len(p) > blockSize || start+int64(length) > w.size {
		return false, w.stop()
	}
	if w.small++; w.small <= smallInARow {
		return false, nil
	}
	if w.file == nil && !w.begin(start, used) {
		return false, w.stop()
	}
	if start+int64(length) > w.zeroed {
		length = int(min(zeroAhead, (w.size-start)/blockSize*blockSize))
		w.zeroed = start + int64(length)
	}
	used += copy(w.blocks[used:], p)
	clear(w.blocks[used:length])
	_, err = w.file.WriteAt(w.blocks[:length], start)
	if errors.Is(err, syscall.EINVAL) { // the disk has larger sectors, and nothing was written
		w.size = 0
		return false, w.stop()
	}
	if used > blockSize {
		copy(w.blocks, w.blocks[blockSize:used])
	}
	return err == nil, err
}

// begin reads the used part of the last block and opens the file. It fails if no descriptor is free, for example.
func (w *directWriter) begin(start int64, used int) bool {
	if w.blocks == nil {
		w.blocks = aligned(make([]byte, zeroAhead+blockSize))[:zeroAhead]
	}
	if _, err := w.content.ReadAt(w.blocks[:used], start); err != nil {
		return false
	}
	file, err := w.open()
	if err != nil {
		return false
	}
	w.file = file
	return true
}

// aligned is the part of room that begins at the first address which direct writes accept.
func aligned(room []byte) []byte { return room[-uintptr(unsafe.Pointer(&room[0]))%blockSize:] }

// stop returns to buffered writes.
func (w *directWriter) stop() error {
	file := w.file
	w.file, w.small = nil, 0
	if file == nil {
		return nil
	}
	return file.Close()
}
