package fsm

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"

	"github.com/grove-coordination/grove/core/feed"
)

func FuzzReadSnapshot(f *testing.F) {
	f.Add([]byte(snapshotMagic))
	f.Add([]byte{})
	f.Fuzz(func(_ *testing.T, data []byte) {
		for _, snapshot := range [][]byte{data, framed(versionWithoutLevel, data), framed(versionWithLevel, data)} {
			_, _ = ReadSnapshot(bytes.NewReader(snapshot), feed.Default(), allocate) // it must not panic
		}
	})
}

// framed puts a valid head and checksum around arbitrary bytes, so that the decoders of the parts see them.
func framed(version uint32, body []byte) []byte {
	s := append(appendNumbers(binary.BigEndian.AppendUint32([]byte(snapshotMagic), version), 0, 0, 0), body...)
	return binary.BigEndian.AppendUint32(s, crc32.Checksum(s, castagnoli))
}

func allocate(size int) []byte { return make([]byte, size) }
