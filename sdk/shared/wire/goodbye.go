package wire

// Goodbye is the last that a Grove server sends when it stops: it has answered every request that it has carried out, so
// the client may send the others to another member. No frame begins with these bytes, and they are too few for a length. A
// client that does not know them sees only the end of the connection.
const Goodbye = "\xffGB"

// SaidGoodbye reports, after an error of Next, whether the stream has ended with [Goodbye].
func (r *Reader) SaidGoodbye() bool { return string(r.buf[r.start:r.end]) == Goodbye }
