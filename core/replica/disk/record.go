package disk

import (
	"encoding/binary"
	"hash/crc32"
)

// A record is the content of a small file that is overwritten in place: the length of a value and its CRC-32C, 4 bytes
// each, little endian, and the value. Bytes of an earlier, longer record may follow.
const recordHead = 8

func encodeRecord(value []byte) []byte {
	record := binary.LittleEndian.AppendUint32(make([]byte, 0, recordHead+len(value)), uint32(len(value)))
	return append(binary.LittleEndian.AppendUint32(record, crc32.Checksum(value, castagnoli)), value...)
}

// decodeRecord returns the value of a record, or nil if the record is damaged.
func decodeRecord(record []byte) []byte {
	if len(record) < recordHead {
		return nil
	}
	size, value := uint64(binary.LittleEndian.Uint32(record)), record[recordHead:]
	if size == 0 || size > uint64(len(value)) || crc32.Checksum(value[:size], castagnoli) != binary.LittleEndian.Uint32(record[4:]) {
		return nil
	}
	return value[:size]
}
