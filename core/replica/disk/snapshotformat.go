package disk

import (
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
)

// A snapshot file is a magic text, a version, and the bytes of the state machine as a zstd stream. The store compares a
// checksum of the file each time it opens a snapshot. The checksum at the end of the stream travels to other nodes.
const (
	snapshotMagic   = "grovsnp"
	snapshotVersion = 2
)

// maxWindow bounds the memory that a damaged stream can make a reader allocate. Streams of Grove need far less.
const maxWindow = 32 << 20

var errSnapshotFormat = errors.New("this is not a snapshot that this release can read")

// CompressSnapshot starts a snapshot file. Closing the writer that it returns does not close w.
func CompressSnapshot(w io.Writer) (io.WriteCloser, error) {
	if ordered, ok := w.(*orderedSink); ok {
		if sink, ok := ordered.SnapshotSink.(*snapshotSink); ok {
			sink.isOwn = true
		}
	}
	if _, err := w.Write(append([]byte(snapshotMagic), snapshotVersion)); err != nil {
		return nil, err
	}
	return zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
}

// DecompressSnapshot gives the bytes of the state machine. Closing the reader that it returns does not close r.
func DecompressSnapshot(r io.Reader) (io.ReadCloser, error) {
	var head [len(snapshotMagic) + 1]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, fmt.Errorf("%w: %w", errSnapshotFormat, err)
	}
	if string(head[:len(snapshotMagic)]) != snapshotMagic {
		return nil, errSnapshotFormat
	}
	if version := head[len(snapshotMagic)]; version != snapshotVersion {
		return nil, fmt.Errorf("%w: version %d", errSnapshotFormat, version)
	}
	file := openedFile(r) != nil
	z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(!file), zstd.WithDecoderMaxWindow(maxWindow),
		zstd.IgnoreChecksum(file)) // the store has checked the file
	if err != nil {
		return nil, err
	}
	if file { // Close waits for the last read, which could take long with a connection
		return newReadAhead(z.IOReadCloser()), nil
	}
	return z.IOReadCloser(), nil
}
