package message

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// MaxSubject is the length of the longest subject that spells out its path. NATS allows 4096 bytes for the subject, the
// reply subject and the lengths of a message together.
const MaxSubject = 2000

// emptyToken stands for an empty path component, which only the root has.
const emptyToken = "%"

// longToken precedes the digest of a path that is too long. No escape sequence looks like it.
const longToken = "%long"

// Subject returns <prefix>.<kind>.<path>, with the path's components as escaped tokens. If that is longer than MaxSubject,
// it returns <prefix>.<kind>.%long.<digest>. The function Subject of package nats documents the format for users.
func Subject(prefix, kind, path string) string {
	out := make([]byte, 0, 256) // on the stack
	out = append(append(append(out, prefix...), '.'), kind...)
	head := len(out)
	for component := range strings.SplitSeq(strings.TrimPrefix(path, "/"), "/") {
		out = appendToken(append(out, '.'), component)
	}
	if len(out) > MaxSubject {
		sum := sha256.Sum256([]byte(path))
		out = append(append(append(out[:head], '.'), longToken...), '.')
		out = hex.AppendEncode(out, sum[:16])
	}
	return string(out)
}

// LongFilter returns the filter for the subjects that have a digest in place of a path.
func LongFilter(prefix string) string { return prefix + ".*." + longToken + ".*" }

// IsLong reports whether a result of Subject for the kind * has a digest in place of the path.
func IsLong(prefix, subject string) bool {
	return strings.HasPrefix(subject, prefix+".*."+longToken+".")
}

func appendToken(out []byte, component string) []byte {
	if component == "" {
		return append(out, emptyToken...)
	}
	return appendEscaped(out, component, plainInToken)
}

// appendEscaped appends the bytes that plain accepts unchanged, and the others as %XX.
func appendEscaped(out []byte, text string, plain func(byte) bool) []byte {
	const digits = "0123456789ABCDEF"
	for i := range len(text) {
		if c := text[i]; plain(c) {
			out = append(out, c)
		} else {
			out = append(out, '%', digits[c>>4], digits[c&15])
		}
	}
	return out
}

func plainInToken(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || strings.IndexByte("_=:@+~!,-", c) >= 0
}
