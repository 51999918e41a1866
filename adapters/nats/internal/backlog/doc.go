// Package backlog creates a stream from the change log, as if a publisher had written it all along.
//
// [Fill] has package publisher build the messages, and stores them through package restore. So they keep the times of their
// changes, and plain subscribers do not hear them. [Survey] reads the same changes without storing them, and answers
// questions about the stream while Fill runs.
//
// The stream differs from one that was always written in these ways:
//   - The earlier messages of a node that has become private are there, without data. Package eraser would have purged
//     them.
//   - If the change log does not begin at zxid 0, the stream begins with a gap, and the snapshot follows the backlog.
//   - It has at most one progress marker, at its end.
//
// The stream of an account is filled in the same way, with a host that reads as that account; see [Account].
package backlog
