package port

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
)

const (
	// firstRequestTime is how long a client of HTTP/2 has for its first request. Only gRPC's clients connect in advance.
	firstRequestTime = time.Second
	// maxOpening limits the bytes that the port reads until it knows the protocol. A client's first window is 64 KiB.
	maxOpening = 256 << 10

	frameHeader = 9 // bytes
)

var errLongOpening = errors.New("the client has sent too much before it has shown its protocol")

// opened is a connection whose first bytes were read already, and are read again.
type opened struct {
	net.Conn
	first []byte
}

func (c *opened) Read(p []byte) (int, error) {
	if len(c.first) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.first)
	if c.first = c.first[n:]; len(c.first) == 0 {
		c.first = nil
	}
	return n, nil
}

// need reads until first has so many bytes.
func (c *opened) need(size int) error {
	if size > maxOpening {
		return errLongOpening
	}
	have := len(c.first)
	if have >= size {
		return nil
	}
	c.first = slices.Grow(c.first, size-have)
	n, err := io.ReadFull(c.Conn, c.first[have:size])
	c.first = c.first[:have+n]
	return err
}

// frame reads the frame of HTTP/2 that begins at an offset.
func (c *opened) frame(at int) ([]byte, error) {
	if err := c.need(at + frameHeader); err != nil {
		return nil, err
	}
	end := at + frameHeader + int(binary.BigEndian.Uint32(c.first[at:])>>8)
	if err := c.need(end); err != nil {
		return nil, err
	}
	return c.first[at:end], nil
}

// isHTTP2 reports whether the client speaks HTTP/2.
func (c *opened) isHTTP2() (bool, error) {
	const start = "PRI" // no method of HTTP/1 begins so
	err := c.need(len(start))
	return string(c.first) == start, err
}

// beginsWithGRPC reports whether the first request of HTTP/2 is one of gRPC. Many clients wait for the server's settings
// before they send it, so they get empty ones. gRPC's server ignores their acknowledgement, and that of HTTP must not see
// it.
func (c *opened) beginsWithGRPC() (bool, error) {
	if err := http2.NewFramer(c.Conn, nil).WriteSettings(); err != nil {
		return false, err
	}
	_ = c.SetReadDeadline(time.Now().Add(firstRequestTime)) // the next read fails too
	contentType, err := c.firstContentType()
	_ = c.SetReadDeadline(time.Time{})
	if errors.Is(err, os.ErrDeadlineExceeded) || isGRPC(contentType) {
		return true, nil
	}
	for at := len(http2.ClientPreface); err == nil; {
		var frame []byte
		frame, err = c.frame(at)
		if err == nil && http2.FrameType(frame[3]) == http2.FrameSettings && http2.Flags(frame[4]).Has(http2.FlagSettingsAck) {
			c.first = slices.Delete(c.first, at, at+len(frame))
			break
		}
		at += len(frame)
	}
	return false, err
}

func (c *opened) firstContentType() (string, error) {
	for at, headers := len(http2.ClientPreface), 0; ; {
		frame, err := c.frame(at)
		if err != nil {
			return "", err
		}
		kind := http2.FrameType(frame[3])
		if kind == http2.FrameHeaders {
			headers = at
		}
		at += len(frame)
		if (kind == http2.FrameHeaders || kind == http2.FrameContinuation) && http2.Flags(frame[4]).Has(http2.FlagHeadersEndHeaders) {
			return contentTypeOf(c.first[headers:at]), nil
		}
	}
}

// contentTypeOf returns the content type in the frames of a connection's first headers, or "" if it finds none.
func contentTypeOf(frames []byte) string {
	const firstTable = 4096 // bytes of HPACK's table
	in := http2.NewFramer(nil, bytes.NewReader(frames))
	in.ReadMetaHeaders, in.MaxHeaderListSize = hpack.NewDecoder(firstTable, nil), client.MaxHeaders
	in.SetMaxReadFrameSize(maxOpening)
	frame, _ := in.ReadFrame() // the server of HTTP answers what is wrong
	if headers, ok := frame.(*http2.MetaHeadersFrame); ok {
		for _, field := range headers.Fields {
			if field.Name == "content-type" {
				return field.Value
			}
		}
	}
	return ""
}

func isGRPC(contentType string) bool { return strings.HasPrefix(contentType, "application/grpc") }
