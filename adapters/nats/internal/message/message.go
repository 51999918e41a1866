package message

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
)

const (
	headerStart = "NATS/1.0\r\n"
	separator   = ": "
	lineEnd     = "\r\n"
)

// Message is a message whose headers are already encoded as NATS sends and stores them.
type Message struct {
	Subject   string
	Data      []byte
	At        Position
	Time      int64 // of the transaction, in Unix milliseconds; 0 unless the publisher knows and sets it
	Truncated bool  // Data is only the start of the node's data
	Quiet     bool  // it concerns only the consumers of the stream

	id       []byte // the value of HeaderID; empty if the message has none
	lines    []byte // all other headers
	buffer   []byte // empty; id and lines begin in its capacity
	kind     string // the value of HeaderKind
	snapshot string // the value of HeaderSnapshot
	change   bool
}

// ID returns the value of HeaderID, which is empty for some messages. The caller must not change it.
func (m *Message) ID() []byte { return m.id }

// Bytes returns the size of the subject, the headers and the body, with the most that the publisher adds.
func (m *Message) Bytes() int {
	return len(m.Subject) + m.headerBytes() + publisherReserve + len(m.Data)
}

// IsChange reports whether the message stands for one change of a transaction. Other messages can share a position.
func (m *Message) IsChange() bool { return m.change }

// set adds a header. The value must have no line break.
func (m *Message) set(name, value string) { m.lines = AppendLine(m.lines, name, value) }

func (m *Message) setNumber(name string, n int64) {
	m.lines = append(strconv.AppendInt(append(append(m.lines, name...), separator...), n, 10), lineEnd...)
}

func (m *Message) setSnapshot(value string) {
	m.set(HeaderSnapshot, value)
	m.snapshot, m.At.InSnapshot = value, value != snapshotEnd && value != snapshotAdded
}

func (m *Message) setPath(path string) {
	m.lines = append(m.lines, HeaderPath+separator...)
	limit := len(m.lines) + maxPathHeader
	m.lines = appendEscaped(m.lines, path, plainInHeader)
	tooLong := len(m.lines) > limit
	m.lines = append(m.lines[:min(len(m.lines), limit)], lineEnd...)
	if tooLong {
		m.set(headerPathTruncated, "true")
	}
}

// headerBytes returns the size of the lines of the headers.
func (m *Message) headerBytes() int {
	if len(m.id) == 0 {
		return len(m.lines)
	}
	return len(m.lines) + len(HeaderID+separator+lineEnd) + len(m.id)
}

// AppendHeader appends the block of the message's headers to out. The block has the given id, unless that is empty, and
// ends with the lines in more, which come from [AppendLine].
func (m *Message) AppendHeader(out, id, more []byte) []byte {
	out = append(out, headerStart...)
	if len(id) > 0 {
		out = AppendLine(out, HeaderID, id)
	}
	return append(append(append(out, m.lines...), more...), lineEnd...)
}

// AppendLine appends the line of one header to out.
func AppendLine[T string | []byte](out []byte, name string, value T) []byte {
	return append(append(append(append(out, name...), separator...), value...), lineEnd...)
}

// NATS returns the message for a connection of nats.go.
func (m *Message) NATS() *nats.Msg {
	return &nats.Msg{Subject: m.Subject, Header: ParseHeader(m.AppendHeader(nil, m.id, nil)), Data: m.Data}
}

// ParseHeader returns the headers in a block from [Message.AppendHeader].
func ParseHeader(block []byte) nats.Header {
	count := bytes.Count(block, []byte(lineEnd))
	header, values := make(nats.Header, count), make([]string, 0, count)
	for line := range strings.SplitSeq(string(block), lineEnd) {
		if name, value, ok := strings.Cut(line, separator); ok {
			values = append(values, value)
			header[name] = slices.Clip(values[len(values)-1:])
		}
	}
	return header
}
