package testcluster

import (
	"bytes"
	"io"
	"sync"
	"time"
)

// delayLine passes bytes on in order, after a delay. Its goroutine ends with drain.
type delayLine struct {
	to      io.Writer
	delay   time.Duration
	parts   chan delayed // nil without a delay
	passing sync.WaitGroup
}

type delayed struct {
	data []byte
	due  time.Time
}

func newDelayLine(to io.Writer, delay time.Duration) *delayLine {
	l := &delayLine{to: to, delay: delay}
	if delay == 0 {
		return l
	}
	l.parts = make(chan delayed, 256)
	l.passing.Go(func() {
		for part := range l.parts {
			time.Sleep(time.Until(part.due))
			_, _ = to.Write(part.data) // the reader of that connection notices a failure
		}
	})
	return l
}

// Write implements io.Writer.
func (l *delayLine) Write(data []byte) (int, error) {
	if l.parts == nil {
		return l.to.Write(data)
	}
	l.parts <- delayed{bytes.Clone(data), time.Now().Add(l.delay)}
	return len(data), nil
}

// drain returns when all bytes have passed.
func (l *delayLine) drain() {
	if l.parts != nil {
		close(l.parts)
	}
	l.passing.Wait()
}
