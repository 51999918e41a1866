package store

import (
	"bytes"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestPaceRests does half a second of work in short stretches, under the lock and in writes by turns, and looks how long
// that takes with the rests in between; work that takes no time does not rest but once.
func TestPaceRests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var state sync.RWMutex
		writes := int64(farBehind - 1)
		work := func(stretch time.Duration) time.Duration {
			p, start := &pacer{lock: state.RLocker(), out: io.Discard, urgent: true, behind: func() int64 { return writes }}, time.Now()
			for range 1000 {
				p.Lock()
				time.Sleep(stretch)
				p.Unlock()
				if writes < farBehind && !isFree(&state) {
					t.Fatal("the work keeps the lock while it rests")
				}
				if _, err := p.Write(nil); err != nil {
					t.Fatal(err)
				}
			}
			return time.Since(start)
		}
		if took := work(timeSlice / 2); took != timeSlice+1000*timeSlice/2+500*timeSlice {
			t.Errorf("half a second of work took %v", took)
		}
		if took := work(0); took != timeSlice {
			t.Errorf("no work took %v", took)
		}
		writes++
		if took := work(timeSlice / 2); took != 1000*timeSlice/2 {
			t.Errorf("half a second of work that is far behind the writes took %v", took)
		}
	})
}

func isFree(state *sync.RWMutex) bool {
	free := state.TryLock()
	if free {
		state.Unlock()
	}
	return free
}

// A snapshot that is far behind keeps the lock until it has collected enough, and writes only without the lock.
func TestPaceCollectsOutputWhileItKeepsTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var state sync.RWMutex
		var got, want bytes.Buffer
		p := &pacer{lock: state.RLocker(), out: &got, urgent: true, behind: func() int64 { return farBehind }}
		for i := range 10 {
			p.Lock()
			p.Unlock()
			before := got.Len()
			if _, err := io.MultiWriter(p, &want).Write(bytes.Repeat([]byte{byte(i)}, maxBuffered/4)); err != nil {
				t.Fatal(err)
			}
			if due, wrote, free := i%5 == 4, got.Len() > before, isFree(&state); wrote != due || free != due {
				t.Fatalf("stretch %d: written %v, lock free %v, want %v for both", i, wrote, free, due)
			}
		}
		if !bytes.Equal(got.Bytes(), want.Bytes()) {
			t.Error("the output differs from the input")
		}
		p.Lock()
		<-time.After(timeSlice) // of synctest's clock
		if p.Unlock(); !isFree(&state) {
			t.Error("the snapshot keeps the lock for longer than a time slice")
		}
	})
}

func TestBackupThatIsFarBehindDoesNotKeepTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var state sync.RWMutex
		p := &pacer{lock: state.RLocker(), behind: func() int64 { return farBehind }}
		p.Lock()
		if p.Unlock(); !isFree(&state) {
			t.Error("the lock is held after the stretch")
		}
	})
}
