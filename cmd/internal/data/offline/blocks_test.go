package offline

import (
	"errors"
	"io"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/data/storage"
)

// failingAfterHead has the head of a block of length 0, and fails every longer read.
type failingAfterHead struct{}

func (failingAfterHead) ReadAt(b []byte, _ int64) (int, error) {
	if len(b) > blockHead {
		return 0, storage.ErrStore
	}
	return len(b), nil
}

func TestFailedReadIsNoTornBlock(t *testing.T) {
	if err := new(block).next(io.NewSectionReader(failingAfterHead{}, 0, 100), nil, nil); !errors.Is(err, storage.ErrStore) {
		t.Error(err)
	}
}
