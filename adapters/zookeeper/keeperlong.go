package zookeeper

import (
	"encoding/binary"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// This file refuses a multi of ClickHouse that is too long. The reply needs a result for each operation, and there may be
// millions. Decoded, they would take thirty times their bytes, so this file works on the bytes.

// partHeaderSize is the length of the header before each operation and each result of a multi, and at its end.
const partHeaderSize = 9

// skippedPart is the result of an operation after the one that has failed: a header with the type -1, and
// sdk.CodeRuntimeInconsistency in it and after it.
const skippedPart = "\xff\xff\xff\xff\x00\xff\xff\xff\xfe\xff\xff\xff\xfe"

// countParts returns the number of operations in the body of a multi. It returns 0 if the body is malformed, or has an
// operation that ClickHouse does not know.
func countParts(body []byte) (parts int) {
	skip := func(present bool, n int) {
		if present {
			body = body[min(n, len(body)):]
		}
	}
	number := func(present bool) (n int) {
		if present && len(body) >= 4 {
			n = int(max(int32(binary.BigEndian.Uint32(body)), 0))
		}
		skip(present, 4)
		return n
	}
	for ; len(body) >= partHeaderSize; parts++ {
		if done := body[4] != 0; done {
			return parts
		}
		kind := sdk.OpKind(binary.BigEndian.Uint32(body))
		if !kind.InMulti() || kind.IsExtension() {
			return 0
		}
		has := &kind.Info().Request
		skip(true, partHeaderSize)
		skip(true, number(has.Path))
		skip(true, number(has.Data))
		for entries := number(has.ACL); entries > 0 && len(body) > 0; entries-- {
			skip(true, 4)            // the permissions
			skip(true, number(true)) // the scheme
			skip(true, number(true)) // the id
		}
		skip(has.Mode, 4)
		skip(has.TTL, 8)
		skip(has.Version, 4)
		skip(has.Limit, 4)
		skip(has.Stat, 68)
	}
	return 0
}

// addSkipped adds the results of skipped operations to the reply to a multi, which is the last frame and begins at start.
func addSkipped(frames []byte, start, parts int) []byte {
	at := len(frames) - partHeaderSize
	end := slices.Clone(frames[at:])
	frames = frames[:at]
	for range parts {
		frames = append(frames, skippedPart...)
	}
	frames = append(frames, end...)
	binary.BigEndian.PutUint32(frames[start:], uint32(len(frames)-start-4))
	return frames
}
