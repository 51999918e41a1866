package disk

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"testing"
	"testing/iotest"
	"testing/synctest"
)

func TestReadAheadGivesAllBytesAndThenTheError(t *testing.T) {
	for _, size := range []int{0, 1, firstPiece, 2*aheadPieces*largestPiece + 1} {
		want := make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{}).Read(want) // it never fails
		r := newReadAhead(io.NopCloser(io.MultiReader(bytes.NewReader(want), iotest.ErrReader(io.ErrUnexpectedEOF))))
		if got, err := io.ReadAll(r); !errors.Is(err, io.ErrUnexpectedEOF) || !bytes.Equal(got, want) {
			t.Errorf("%d bytes: got %d, and %v", size, len(got), err)
		}
	}
}

// The stream has no end. synctest fails if the goroutine remains.
func TestClosingAReadAheadEndsItsGoroutine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReadAhead(io.NopCloser(rand.NewChaCha8([32]byte{})))
		synctest.Wait()
		if err := errors.Join(r.Close(), r.Close()); err != nil {
			t.Fatal(err)
		}
		if _, err := r.Read(make([]byte, 1)); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("a read after Close: %v", err)
		}
	})
}
