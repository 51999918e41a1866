package audit

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/spool"
)

// openTimeout is how long OpenFile waits for a disk that hangs.
const openTimeout = 10 * time.Second

// OpenFile opens a file as Open does, for Switch.
func OpenFile(name string) (*os.File, error) {
	return openWithin(openTimeout, name, open)
}

// openWithin calls open, and gives up after a time. Its goroutine ends when open returns.
func openWithin(limit time.Duration, name string, open func(string) (*os.File, error)) (*os.File, error) {
	type result struct {
		file *os.File
		err  error
	}
	opened, tooLate := make(chan result), make(chan struct{})
	go func() {
		file, err := open(name)
		select {
		case opened <- result{file, err}:
		case <-tooLate:
			_ = file.Close() // it may be nil
		}
	}()
	select {
	case r := <-opened:
		return r.file, r.err
	case <-time.After(limit):
		close(tooLate)
		return nil, fmt.Errorf("open %s: no answer from its disk within %v", name, limit)
	}
}

// open opens a file for appending. It does not wait for the reader of a named pipe.
func open(name string) (*os.File, error) {
	file, err := os.OpenFile(name, os.O_APPEND|os.O_CREATE|os.O_WRONLY|syscall.O_NONBLOCK, 0o600)
	if errors.Is(err, syscall.ENXIO) {
		if info, statErr := os.Stat(name); statErr == nil && info.Mode().Type() == fs.ModeNamedPipe {
			return os.OpenFile(name, os.O_RDWR, 0) // the pipe keeps the first lines for its reader
		}
	}
	return file, err
}

// The most bytes of one write. A pipe may mix a longer one with the lines of the server's log.
const (
	pipeChunk = 4096
	fileChunk = 1 << 20
)

// output is the file of an audit log.
type output struct {
	*os.File
	cutOff bool // a failed write has left half a line
}

// replace closes the file and continues in another.
func (o *output) replace(file *os.File) {
	_ = o.Close() // a failed write was reported when it happened
	o.File = file
}

// append writes whole lines, and returns how many bytes of them the file has got.
func (o *output) append(text []byte, gauge *spool.Gauge) (written int, err error) {
	gauge.Begin()
	defer func() { gauge.End(err) }()
	chunk, err := o.follow()
	if err == nil && o.cutOff {
		_, err = o.WriteString("\n")
		o.cutOff = err != nil
	}
	for err == nil && written < len(text) {
		gauge.Begin()
		var n int
		n, err = o.Write(firstLines(text[written:], chunk))
		written += n
		o.cutOff = written > 0 && text[written-1] != '\n'
	}
	return written, err
}

// follow opens a new file if the old one was moved away or deleted. It returns the most bytes that one write may have.
func (o *output) follow() (chunk int, err error) {
	there, err := os.Stat(o.Name())
	own, ownErr := o.Stat()
	if errors.Is(err, fs.ErrNotExist) || err == nil && ownErr == nil && !os.SameFile(there, own) {
		file, err := open(o.Name())
		if err != nil {
			return 0, err
		}
		o.replace(file) // logrotate has renamed the old one, and may compress it
		own, ownErr = o.Stat()
	}
	if ownErr == nil && own.Mode().IsRegular() {
		return fileChunk, nil
	}
	return pipeChunk, nil
}

// firstLines returns as many lines as fit into size bytes, and at least one.
func firstLines(text []byte, size int) []byte {
	end := bytes.LastIndexByte(text[:min(size, len(text))], '\n')
	if end < 0 {
		end = bytes.IndexByte(text, '\n')
	}
	return text[:end+1]
}
