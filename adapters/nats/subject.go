package nats

import "github.com/grove-coordination/grove/adapters/nats/internal/message"

// Subject returns the subject for a change of path: <prefix>.<kind>.<path>, with "." for "/". In each component every byte
// outside [A-Za-z0-9_=:@+~!,-] becomes %XX, so that subjects are plain ASCII, have no wildcards and can be turned back into
// the path. The root is "%". A subject that would be longer than 2000 bytes is <prefix>.<kind>.%long.<digest>, with the
// first 16 bytes of the path's SHA-256 in hexadecimal.
func Subject(prefix, kind, path string) string { return message.Subject(prefix, kind, path) }
