package grovetest

import (
	"bytes"
	"fmt"
	"io"
	"sync"
)

// memberLog writes the log of one member to a writer that all members share.
type memberLog struct {
	name string
	mu   *sync.Mutex // guards out
	out  io.Writer
}

// Write implements io.Writer. It puts the member's name before each line.
func (l memberLog) Write(lines []byte) (written int, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range bytes.Lines(lines) {
		if _, err := fmt.Fprintf(l.out, "%s %s", l.name, line); err != nil {
			return written, err
		}
		written += len(line)
	}
	return written, nil
}
