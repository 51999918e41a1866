package message

import (
	"math"
	"strconv"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk"
)

const (
	maxHeaders    = math.MaxUint16 // JetStream's limit for all headers together
	maxPathHeader = 16 << 10

	usualHeaders = 10 // of a published change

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
}

// Change returns the message for one change of a transaction.
func (f Format) Change(txn *sdk.Transaction, index int) *nats.Msg {
	if f.Details {
		return f.changeWithDetails(txn, index)
	}
	return f.change(txn, index, details{})
}

// change returns the message for a change with the given details.
func (f Format) change(txn *sdk.Transaction, index int, d details) *nats.Msg {
	c := &txn.Changes[index]
	msg := f.newMessage(Subject(f.Prefix, c.Kind.String(), c.Path), positionIn(txn, index), c.Kind.String())
	setPath(msg, c.Path)
	msg.Header.Set(headerVersion, strconv.FormatInt(int64(c.Version), 10))
	event, data := eventOf(txn, index), c.Data
	event.details = d
	d.setHeaders(msg, f.Body)
	if hasData := c.Kind == sdk.Created || c.Kind == sdk.Changed; hasData && !f.Visibility.Shows(!c.Private) {
		data = event.withhold(msg)
	}
	f.setBody(msg, data, event)
	return msg
}

// SnapshotNode returns the message for a node of a consistent snapshot that the core took at zxid.
func (f Format) SnapshotNode(zxid int64, c *sdk.Change) *nats.Msg {
	msg := f.newNodeMessage(zxid, c.Path, c.Version)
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
func (f Format) ReadNode(zxid int64, path string, r *sdk.Result) *nats.Msg {
	msg := f.newNodeMessage(zxid, path, r.Stat.Version)
	msg.Header.Set(headerMzxid, strconv.FormatInt(r.Stat.Mzxid, 10))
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
func (f Format) SkippedNode(zxid int64, size int) *nats.Msg {
	msg := f.newMessage(f.Prefix+"."+kindSkipped, After(zxid), kindSkipped)
	msg.Header.Del(HeaderID)
	msg.Header.Set(HeaderSnapshot, snapshotNode)
	msg.Header.Set(headerBytes, strconv.Itoa(size))
	return f.finishMarker(msg, zxid, kindSkipped)
}

// SnapshotEnd returns the marker that ends a snapshot. Skipped is the number of nodes that could not be read.
func (f Format) SnapshotEnd(zxid int64, skipped int) *nats.Msg {
	msg := f.newMessage(f.Prefix+"."+kindSnapshot, After(zxid), kindSnapshot)
	msg.Header.Del(HeaderID)
	msg.Header.Set(HeaderSnapshot, snapshotEnd)
	msg.Header.Set(headerSkipped, strconv.Itoa(skipped))
	return f.finishMarker(msg, zxid, kindSnapshot)
}

// SkippedChange returns the marker that replaces a change whose message, of the given size, is too large. The marker has no
// path, because the path may be what is too long.
func (f Format) SkippedChange(txn *sdk.Transaction, index, size int) *nats.Msg {
	msg := f.newMessage(f.Prefix+"."+kindSkipped, positionIn(txn, index), kindSkipped)
	msg.Header.Set(headerBytes, strconv.Itoa(size))
	return f.finishMarker(msg, txn.Zxid, kindSkipped)
}

// Progress returns the marker that says that no further change up to zxid has passed the filter.
func (f Format) Progress(zxid int64) *nats.Msg {
	msg := f.newMessage(f.Prefix+"."+kindProgress, After(zxid), kindProgress)
	msg.Header.Set(HeaderID, msg.Header.Get(HeaderID)+"-"+kindProgress)
	return f.finishMarker(msg, zxid, kindProgress)
}

// Gap returns the marker for the missing changes after the zxid from, up to and including the zxid to. Its position is the
// end of the gap, so that the next publisher continues there. WithSnapshot announces that a snapshot comes next.
func (f Format) Gap(from, to int64, withSnapshot bool) *nats.Msg {
	msg := f.newMessage(f.Prefix+"."+kindGap, After(to), kindGap)
	if withSnapshot {
		msg.Header.Set(HeaderSnapshot, snapshotFollows)
	}
	msg.Header.Set(HeaderID, msg.Header.Get(HeaderID)+"-"+kindGap)
	msg.Header.Set(headerGapFrom, strconv.FormatInt(from, 10))
	msg.Header.Set(headerGapTo, strconv.FormatInt(to, 10))
	return f.finishMarker(msg, to, kindGap)
}

// Fits returns the size that the message will have when it is published, and whether a stream takes it.
func (f Format) Fits(msg *nats.Msg) (size int, fits bool) {
	headers := headerBytesOf(msg) + len("NATS/1.0\r\n\r\n") + f.reserved()
	size = headers + len(msg.Data)
	return size, size <= f.MaxPayload && headers <= maxHeaders
}

// headerBytesOf returns the size of the lines of a message's headers.
func headerBytesOf(msg *nats.Msg) (size int) {
	for key, values := range msg.Header {
		for _, value := range values {
			size += len(key) + len(value) + len(": \r\n")
		}
	}
	return size
}

// reserved returns how many bytes the publisher may add to a message.
func (f Format) reserved() int { return publisherReserve + len(f.Cluster) }

func positionIn(txn *sdk.Transaction, index int) Position {
	return Position{Zxid: txn.Zxid, Index: index, Size: len(txn.Changes)}
}

// newMessage returns a message with the headers that all messages have.
func (f Format) newMessage(subject string, at Position, kind string) *nats.Msg {
	msg := &nats.Msg{Subject: subject, Header: make(nats.Header, usualHeaders)}
	id := strconv.FormatInt(at.Zxid, 16) + "-" + strconv.Itoa(at.Index)
	if f.Cluster != "" {
		id = f.Cluster + "-" + id
	}
	msg.Header.Set(HeaderID, id)
	msg.Header.Set(HeaderZxid, strconv.FormatInt(at.Zxid, 10))
	msg.Header.Set(HeaderIndex, strconv.Itoa(at.Index))
	msg.Header.Set(HeaderSize, strconv.Itoa(at.Size))
	msg.Header.Set(HeaderKind, kind)
	return msg
}

// newNodeMessage returns a message for a node of a snapshot, without a body. It has no id, because JetStream must not drop
// it as a duplicate when the snapshot starts again.
func (f Format) newNodeMessage(zxid int64, path string, version int32) *nats.Msg {
	msg := f.newMessage(Subject(f.Prefix, kindSnapshot, path), After(zxid), kindSnapshot)
	msg.Header.Del(HeaderID)
	msg.Header.Set(HeaderSnapshot, snapshotNode)
	msg.Header.Set(headerVersion, strconv.FormatInt(int64(version), 10))
	setPath(msg, path)
	return msg
}

func setPath(msg *nats.Msg, path string) {
	escaped := appendEscaped(nil, path, plainInHeader)
	if len(escaped) > maxPathHeader {
		escaped = escaped[:maxPathHeader]
		msg.Header.Set(headerPathTruncated, "true")
	}
	msg.Header.Set(HeaderPath, string(escaped))
}

// setBody sets the body, and truncates data that NATS would reject: a message that can never be stored would block all
// later ones.
func (f Format) setBody(msg *nats.Msg, data []byte, e event) {
	switch f.Body {
	case bodyCloud:
		msg.Header.Set(headerContentType, contentCloud)
	case bodyCloudBinary:
		f.cloudEvent(msg, e).setHeaders(msg, data)
	}
	size := headerBytesOf(msg) + truncationReserve + f.reserved()
	limit, truncated := max(f.MaxPayload-size, 0), false
	switch f.Body {
	case bodyJSON:
		msg.Data, truncated = e.encode(data, limit)
	case bodyCloud:
		msg.Data, truncated = encodeWithin(data, limit, f.cloudEvent(msg, e).marshal)
	default:
		msg.Data, truncated = data[:min(len(data), limit)], len(data) > limit
	}
	if truncated {
		msg.Header.Set(HeaderTruncated, "true")
	}
}
