package offline

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/klauspost/compress/zstd"

	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core/replica/disk"
)

// IsDamage reports whether an error means that a backup or a log is damaged, or that a file is no backup.
func IsDamage(err error) bool {
	if errors.Is(err, storage.ErrStore) {
		return false
	}
	return errors.Is(err, errFile) || errors.Is(err, errLost) || errors.Is(err, disk.ErrDamaged)
}

// isUnreadable reports whether a key or the object store has kept a reader from a file, which may be intact.
func isUnreadable(err error) bool { return IsKeyError(err) || errors.Is(err, storage.ErrStore) }

// inFile adds the name of a file to an error, unless the object store has named the file already.
func inFile(name string, err error) error {
	if strings.Contains(name, "://") && strings.Contains(err.Error(), name) {
		return err
	}
	return fmt.Errorf("%s: %w", name, err)
}

// Diagnose says in a few words where a damaged file is damaged; "" if that is not known.
func (s Source) Diagnose() string {
	if s.IsFolder() {
		return ""
	}
	f, closer, err := s.content()
	if err != nil {
		return ""
	}
	defer closer.Close()
	begin := make([]byte, len(fileMagic)+4)
	switch length, err := io.ReadFull(f, begin); {
	case f.Size() == 0:
		return "the file is empty"
	case isFromEtcdctl(begin):
		return ""
	case !strings.HasPrefix(fileMagic, string(begin[:min(length, len(fileMagic))])):
		return fmt.Sprintf("it is another kind of file: it begins with %.8q", begin[:length])
	case err != nil:
		return fmt.Sprintf("the file ends at byte %d", f.Size())
	}
	in := &counter{r: io.NewSectionReader(f, 0, f.Size())}
	if binary.BigEndian.Uint32(begin[len(fileMagic):]) != encryptedVersion {
		in.r, in.n = f, int64(len(begin))
		return locate(in, in, f.Size())
	}
	in.r = io.LimitReader(in.r, f.Size()-sha256.Size)
	frames, _, err := openFrames(in, s.Keys)
	if err != nil {
		return ""
	}
	return locate(frames, in, f.Size())
}

// locate reads the frames of a file as far as they can be read. A section of the file ends with a checksum, so the damage is
// in the section that cannot be read to its end. in counts the bytes that frames has taken from the file.
func locate(frames io.Reader, in *counter, size int64) string {
	z, err := zstd.NewReader(bufio.NewReaderSize(frames, 4<<10), zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
	if err != nil {
		return ""
	}
	defer z.Close()
	p := &file{r: bufio.NewReaderSize(z, 64<<10)}
	for err = p.next(); err == nil && p.kind != frameEnd; {
		err = p.next()
	}
	at := in.n
	switch {
	case err == nil:
		return fmt.Sprintf("the damage is in the last %d bytes", size-min(at, size-sha256.Size))
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Sprintf("the file ends too early, at byte %d", size)
	}
	return fmt.Sprintf("the damage is before byte %d of %d", min(at, size), size)
}
