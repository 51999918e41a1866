package bench

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/tools/zkconn"
	"github.com/grove-coordination/grove/sdk"
)

// A fanOut is one session that writes a node, again and again, and others that watch it. It writes when all have
// their watch. An operation is one event that one of them gets; its time is that since the write.
type fanOut struct {
	run     *run
	watched string
	written atomic.Int64 // when, nanoseconds since start
	start   time.Time
	armed   chan bool     // from each watcher: it has its watch, in lockstep its event, or it has ended; it holds one of each
	again   chan struct{} // in lockstep, to each watcher: all have the event. Closed at the end

	counting sync.Mutex // guards the first worker's histogram
}

// fanOut has every worker watch what one session more writes.
func (r *run) fanOut(ctx context.Context) {
	f := &fanOut{run: r, watched: r.field.key(0), start: time.Now(), armed: make(chan bool, 3*len(r.workers)),
		again: make(chan struct{}, len(r.workers))}
	writer, err := dial(ctx, r.workers[0].server, r.config)
	if err != nil {
		r.unwritten(err)
		return
	}
	defer writer.CloseSession()
	var all sync.WaitGroup
	for _, w := range r.workers {
		all.Go(func() {
			if err := f.watch(w); !r.over.Load() {
				w.lose(err)
			}
			f.armed <- false
		})
	}
	err = f.write(writer)
	r.over.Store(true)
	close(f.again)
	for _, w := range r.workers {
		w.conn.Socket.Close() // they wait for events that nobody makes any more
	}
	all.Wait()
	if err != nil {
		r.unwritten(err)
	}
}

// unwritten notes that the session that writes broke: the others, which are at rest, have nothing to watch.
func (r *run) unwritten(err error) {
	r.workers[0].fail(err)
	for _, w := range r.workers {
		w.lost = true
	}
}

// write writes whenever all that are left have their watch, until the run is over or nobody watches.
func (f *fanOut) write(conn *zkconn.Conn) error {
	op := &sdk.Op{Kind: sdk.OpSetData, Path: f.watched, Data: f.run.field.value, Version: sdk.AnyVersion}
	for watchers := len(f.run.workers); ; {
		watchers = f.await(watchers)
		if watchers == 0 || !f.run.more() {
			return nil
		}
		f.written.Store(int64(time.Since(f.start)))
		if _, err := conn.Do(op); err != nil {
			return err
		}
		if f.run.config.Lockstep {
			watchers = f.await(watchers)
			for range watchers {
				f.again <- struct{}{}
			}
		}
	}
}

// await waits for a word from each watcher, and returns how many are left.
func (f *fanOut) await(watchers int) (left int) {
	for range watchers {
		if <-f.armed {
			left++
		}
	}
	return left
}

// watch sets a watch and waits for its event, again and again. It returns the error that ends this: at the end of the run,
// fanOut closes the connection.
func (f *fanOut) watch(w *worker) error {
	op := &sdk.Op{Kind: sdk.OpGetData, Path: f.watched, Watch: true}
	for {
		reply, err := w.conn.Do(op)
		if err != nil {
			return err
		}
		if reply.Code != sdk.OK {
			return reply.Code
		}
		f.armed <- true
		if _, err := w.conn.Next(); err != nil {
			return err
		}
		f.count(time.Since(f.start) - time.Duration(f.written.Load()))
		if f.run.config.Lockstep {
			f.armed <- true
			<-f.again
		}
	}
}

// count adds the time of an event to the first worker's histogram. With a histogram for each of thousands of watchers, the
// measurement would include the page faults of hundreds of megabytes.
func (f *fanOut) count(took time.Duration) {
	f.counting.Lock()
	defer f.counting.Unlock()
	f.run.workers[0].times.add(took)
}
