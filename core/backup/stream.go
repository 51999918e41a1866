package backup

import (
	"errors"
	"io"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/state/store"
)

// stream carries a snapshot to its reader. A goroutine compresses the snapshot as fast as the reader takes it. Until then
// the tree keeps the old version of every node that changes.
type stream struct {
	session int64 // of the reader
	pipe    *io.PipeReader
	idle    *time.Timer
	reading sync.Mutex // held during next
}

// openStream starts the goroutine, in writers. The stream calls onIdle when nobody has read it for idleTimeout.
func openStream(session int64, snapshot *store.Snapshot, writers *sync.WaitGroup, onIdle func()) *stream {
	from, to := io.Pipe()
	writers.Go(func() {
		err := compress(to, snapshot)
		snapshot.Release()
		_ = to.CloseWithError(err) // never fails
	})
	return &stream{session: session, pipe: from, idle: time.AfterFunc(idleTimeout, onIdle)}
}

func compress(to io.Writer, snapshot *store.Snapshot) error {
	w, err := disk.CompressSnapshot(to)
	if err != nil {
		return err
	}
	_, err = snapshot.WriteTo(w)
	return errors.Join(err, w.Close())
}

// next returns the next part, and whether it is the last one.
func (s *stream) next() (data []byte, last bool, err error) {
	s.reading.Lock()
	defer s.reading.Unlock()
	s.idle.Stop()
	data = make([]byte, PartSize)
	length, err := io.ReadFull(s.pipe, data)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return data[:length], true, nil
	}
	s.idle.Reset(idleTimeout) // harmless if the stream is closed
	return data[:length], false, err
}

var errClosed = errors.New("the backup was closed")

// close ends the goroutine, and a call of next that is under way.
func (s *stream) close() {
	s.idle.Stop()
	_ = s.pipe.CloseWithError(errClosed) // never fails
}
