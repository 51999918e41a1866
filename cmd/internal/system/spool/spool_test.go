package spool

import (
	"fmt"
	"io"
	"io/fs"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func notice(dropped uint64) []byte { return fmt.Appendf(nil, "dropped %d\n", dropped) }

// The reader stops for a while. No write waits. Afterwards the reader gets the newest lines, and the number of the others.
func TestReaderStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, pipe := io.Pipe()
		w := New(pipe, notice)
		fmt.Fprintln(w, "first")
		synctest.Wait()
		const size, kept = 1024, maxWaiting / 1024
		for i := range kept + 5 {
			fmt.Fprintf(w, "%-*d\n", size-1, i)
		}
		if s := w.State(); s.Problem != "" || s.Dropped != 5 {
			t.Errorf("at first the state is %+v", s)
		}
		time.Sleep(Patience)
		if s := w.State(); s.Problem != "nobody reads it, or its disk hangs" {
			t.Errorf("later the state is %+v", s)
		}
		read := make(chan []byte)
		go func() { text, _ := io.ReadAll(reader); read <- text }()
		synctest.Wait()
		w.Close()
		_ = pipe.Close()
		words := strings.Fields(string(<-read))
		if got := strings.Join(words[:5], " "); got != "first dropped 5 5 6" || len(words) != 3+kept {
			t.Errorf("the reader gets %d words, which begin with %q", len(words), got)
		}
		if s := w.State(); s.Problem != "" || s.Dropped != 5 {
			t.Errorf("in the end the state is %+v", s)
		}
	})
}

// Close waits for a reader that is slow, for a limited time for one that has just stopped, and not for one that stopped
// long ago.
func TestCloseDoesNotHang(t *testing.T) {
	for _, test := range []struct{ closeAt, readAt, want time.Duration }{
		{0, time.Second, time.Second}, {0, time.Hour, Patience}, {time.Minute, time.Hour, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			reader, pipe := io.Pipe()
			w := New(pipe, nil)
			fmt.Fprintln(w, "last")
			time.AfterFunc(test.readAt, func() { _, _ = reader.Read(make([]byte, 5)) })
			time.Sleep(test.closeAt)
			began := time.Now()
			if w.Close(); time.Since(began) != test.want {
				t.Errorf("%+v: Close has waited for %v", test, time.Since(began))
			}
			<-w.ended
		})
	}
}

// smallDisk takes as many bytes as it has room for.
type smallDisk struct {
	text strings.Builder
	room int
}

func (d *smallDisk) Write(p []byte) (int, error) {
	n, _ := d.text.Write(p[:min(len(p), d.room)])
	if d.room -= n; n < len(p) {
		return n, &fs.PathError{Op: "write", Path: "/private", Err: syscall.ENOSPC}
	}
	return n, nil
}

// The disk fills up in the middle of a line. When it has room again, the notice begins on a line of its own.
func TestDiskIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &smallDisk{room: 6}
		w := New(disk, notice)
		for _, line := range []string{"one", "two", "three"} {
			fmt.Fprintln(w, line)
		}
		synctest.Wait()
		if s := w.State(); s.Problem != syscall.ENOSPC.Error() || s.Dropped != 2 {
			t.Errorf("the state is %+v", s)
		}
		disk.room = 100
		fmt.Fprintln(w, "four")
		w.Close()
		if got := disk.text.String(); got != "one\ntw\ndropped 2\nfour\n" || w.State().Problem != "" {
			t.Errorf("the disk has %q, and the state is %+v", got, w.State())
		}
	})
}
