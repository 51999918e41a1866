package message

import (
	"math"
	"slices"
	"strconv"

	"github.com/grove-coordination/grove/sdk"
)

const (
	maxHeaders    = math.MaxUint16 // JetStream's limit for all headers together
	maxPathHeader = 16 << 10

	usualHeaderBytes = 128 // of a change, without the path and the name of the cluster

	truncationReserve = 64  // bytes for the headers that are added after the body was truncated
	publisherReserve  = 256 // bytes for the headers that the publisher adds, without the name of the cluster
)

// Format builds messages.
type Format struct {
	Prefix     string // the start of every subject
	Cluster    string // the name of the Grove cluster, which is part of message ids; may be empty
	Body       string // one of Bodies
	Visibility Visibility
	Details    bool // the message of a change also has the writer and the previous data
	MaxPayload int  // the largest size of headers and body together

	Reuse *Message // if it is not nil, each message is built in it, and is valid only until the next one
}

// Change returns the message for one change of a transaction.
func (f Format) Change(txn *sdk.Transaction, index int) *Message {
	if f.Details {
		return f.changeWithDetails(txn, index)
	}
	return f.change(txn, index, details{})
}

// change returns the message for a change with the given details.
func (f Format) change(txn *sdk.Transaction, index int, d details) *Message {
	c := &txn.Changes[index]
	msg := f.newMessage(f.ChangeSubject(c), positionIn(txn, index), c.Kind.String())
	msg.change = true
	msg.setPath(c.Path)
	msg.setNumber(headerVersion, int64(c.Version))
	event, data := event{}, c.Data
	if f.Body != BodyRaw {
		event = eventOf(txn, index)
	}
	event.details = d
	d.setHeaders(msg, f.Body)
	// A change of an ACL has no note, so that a closing need not search and erase those messages too.
	if txn.Note != nil && c.Kind != sdk.ACLChanged && f.Visibility.Shows(!c.Private) {
		event.note = note(*txn.Note)
		event.note.setHeaders(msg)
	}
	if hasData := c.Kind == sdk.Created || c.Kind == sdk.Changed; hasData && !f.Visibility.Shows(!c.Private) {
		data = event.withhold(msg)
	}
	f.setBody(msg, data, event)
	return msg
}

// ChangeSubject returns the subject of the message that Change returns.
func (f Format) ChangeSubject(c *sdk.Change) string {
	return Subject(f.Prefix, c.Kind.String(), c.Path)
}

// SkippedSubject returns the subject of the markers that replace messages that are too large.
func (f Format) SkippedSubject() string { return f.Prefix + "." + kindSkipped }

// SnapshotNode returns the message for a node of a consistent snapshot that the core took at zxid.
func (f Format) SnapshotNode(zxid int64, c *sdk.Change) *Message {
	return f.withNode(f.newNodeMessage(zxid, c.Path, c.Version, snapshotNode), zxid, c)
}

// AddedNode returns the message for a node that has become readable, as it is at zxid.
func (f Format) AddedNode(zxid int64, c *sdk.Change) *Message {
	return f.withNode(f.newNodeMessage(zxid, c.Path, c.Version, snapshotAdded), zxid, c)
}

func (f Format) withNode(msg *Message, zxid int64, c *sdk.Change) *Message {
	event, data := event{
		Zxid: zxid, Size: 1, Kind: kindSnapshot, Path: c.Path, Version: c.Version, Owner: SessionID(c.Owner),
	}, c.Data
	if !f.Visibility.Shows(!c.Private) {
		data = event.withhold(msg)
	}
	f.setBody(msg, data, event)
	return msg
}

// ReadNode returns the message for a node that a session has read for the snapshot after the gap that ends at zxid.
func (f Format) ReadNode(zxid int64, path string, r *sdk.Result) *Message {
	msg := f.newNodeMessage(zxid, path, r.Stat.Version, snapshotNode)
	msg.setNumber(headerMzxid, r.Stat.Mzxid)
	event, data := event{
		Zxid: r.Stat.Mzxid, Size: 1, Time: r.Stat.Mtime, Kind: kindSnapshot, Path: path, Version: r.Stat.Version,
		Owner: SessionID(r.Stat.EphemeralOwner),
	}, r.Data
	if !f.Visibility.Shows(true) { // the node is public, because the session has no login
		data = event.withhold(msg)
	}
	f.setBody(msg, data, event)
	return msg
}

// SkippedNode returns the marker that replaces a node of a snapshot whose message, of the given size, is too large.
func (f Format) SkippedNode(zxid int64, size int) *Message {
	msg := f.newMessage(f.SkippedSubject(), After(zxid), kindSkipped)
	msg.id = nil
	msg.setSnapshot(snapshotNode)
	msg.setNumber(headerBytes, int64(size))
	return f.finishMarker(msg, zxid, kindSkipped)
}

// SnapshotEnd returns the marker that ends a snapshot. Skipped is the number of nodes that could not be read.
func (f Format) SnapshotEnd(zxid int64, skipped int) *Message {
	msg := f.newMessage(SnapshotEndSubject(f.Prefix), After(zxid), kindSnapshot)
	msg.id = nil
	msg.setSnapshot(snapshotEnd)
	msg.setNumber(headerSkipped, int64(skipped))
	return f.finishMarker(msg, zxid, kindSnapshot)
}

// SkippedChange returns the marker that replaces a change whose message, of the given size, is too large. The marker has no
// path, because the path may be what is too long.
func (f Format) SkippedChange(txn *sdk.Transaction, index, size int) *Message {
	return f.Skipped(positionIn(txn, index), size)
}

// Skipped works like SkippedChange, for the change at a position.
func (f Format) Skipped(at Position, size int) *Message {
	msg := f.newMessage(f.SkippedSubject(), at, kindSkipped)
	msg.change = true
	msg.setNumber(headerBytes, int64(size))
	return f.finishMarker(msg, at.Zxid, kindSkipped)
}

// Progress returns the marker that says that no further change up to zxid has passed the filter.
func (f Format) Progress(zxid int64) *Message {
	msg := f.newMessage(f.Prefix+"."+kindProgress, After(zxid), kindProgress)
	msg.id = append(msg.id, "-"+kindProgress...)
	return f.finishMarker(msg, zxid, kindProgress)
}

// Gap returns the marker for the missing changes after the zxid from, up to and including the zxid to. Its position is the
// end of the gap, so that the next publisher continues there. WithSnapshot announces that a snapshot comes next.
func (f Format) Gap(from, to int64, withSnapshot bool) *Message {
	msg := f.newMessage(f.Prefix+"."+kindGap, After(to), kindGap)
	if withSnapshot {
		msg.setSnapshot(snapshotFollows)
	}
	msg.id = append(msg.id, "-"+kindGap...)
	msg.setNumber(headerGapFrom, from)
	msg.setNumber(headerGapTo, to)
	return f.finishMarker(msg, to, kindGap)
}

// Fits returns the size that the message will have when it is published, and whether a stream takes it.
func (f Format) Fits(msg *Message) (size int, fits bool) {
	headers := msg.headerBytes() + len(headerStart+lineEnd) + f.reserved()
	size = headers + len(msg.Data)
	return size, size <= f.MaxPayload && headers <= maxHeaders
}

// reserved returns how many bytes the publisher may add to a message.
func (f Format) reserved() int { return publisherReserve + len(f.Cluster) }

func positionIn(txn *sdk.Transaction, index int) Position {
	return Position{Zxid: txn.Zxid, Index: index, Size: len(txn.Changes)}
}

// newMessage returns a message with the headers that all messages have.
func (f Format) newMessage(subject string, at Position, kind string) *Message {
	msg := f.Reuse
	if msg == nil {
		msg = new(Message)
	}
	buffer := slices.Grow(msg.buffer, len(f.Cluster)+len(subject)+usualHeaderBytes) // for the id, and then the lines
	id := buffer
	if f.Cluster != "" {
		id = append(append(id, f.Cluster...), '-')
	}
	id = strconv.AppendInt(append(strconv.AppendInt(id, at.Zxid, 16), '-'), int64(at.Index), 10)
	*msg = Message{Subject: subject, At: at, kind: kind, id: slices.Clip(id), lines: id[len(id):], buffer: buffer}
	msg.setNumber(HeaderZxid, at.Zxid)
	msg.setNumber(HeaderIndex, int64(at.Index))
	msg.setNumber(HeaderSize, int64(at.Size))
	msg.set(HeaderKind, kind)
	return msg
}

// newNodeMessage returns a message for a node of a snapshot, without a body. It has no id, because JetStream must not drop
// it as a duplicate when the snapshot starts again.
func (f Format) newNodeMessage(zxid int64, path string, version int32, snapshot string) *Message {
	msg := f.newMessage(Subject(f.Prefix, kindSnapshot, path), After(zxid), kindSnapshot)
	msg.id = nil
	msg.setSnapshot(snapshot)
	msg.setNumber(headerVersion, int64(version))
	msg.setPath(path)
	return msg
}

// setBody sets the body, and truncates data that NATS would reject: a message that can never be stored would block all
// later ones.
func (f Format) setBody(msg *Message, data []byte, e event) {
	switch f.Body {
	case bodyCloud:
		msg.set(headerContentType, contentCloud)
	case bodyCloudBinary:
		f.cloudEvent(msg, e).setHeaders(msg, data)
	}
	size := msg.headerBytes() + truncationReserve + f.reserved()
	limit := max(f.MaxPayload-size, 0)
	switch f.Body {
	case bodyJSON:
		msg.Data, msg.Truncated = e.encode(data, limit)
	case bodyCloud:
		msg.Data, msg.Truncated = encodeWithin(data, limit, f.cloudEvent(msg, e).marshal)
	default:
		msg.Data, msg.Truncated = data[:min(len(data), limit)], len(data) > limit
	}
	if msg.Truncated {
		msg.set(HeaderTruncated, "true")
	}
}
