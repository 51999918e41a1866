package offline

import (
	"io"

	"github.com/klauspost/compress/zstd"
)

// sectionSize is how many bytes are compressed as one zstd frame, which ends with a checksum. So a reader that looks for
// damage finds out about where it is.
const sectionSize = 4 << 20

// sections compresses a stream as zstd frames, one after the other.
type sections struct {
	to     io.Writer
	z      *zstd.Encoder
	length int // of the present one
}

func newSections(to io.Writer) (*sections, error) {
	z, err := zstd.NewWriter(to, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest))
	return &sections{to: to, z: z}, err
}

// Write implements io.Writer.
func (s *sections) Write(b []byte) (int, error) {
	if s.length >= sectionSize {
		if err := s.z.Close(); err != nil {
			return 0, err
		}
		s.z.Reset(s.to)
		s.length = 0
	}
	s.length += len(b)
	return s.z.Write(b)
}

// Close ends the last frame.
func (s *sections) Close() error { return s.z.Close() }
