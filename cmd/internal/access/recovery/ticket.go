package recovery

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const answerInterval = 50 * time.Millisecond

// ErrWaits is in the error of a request that the server has not taken yet. It takes effect later.
var ErrWaits = errors.New("the request waits in the data folder")

// Ticket is a request that lies in a data folder.
type Ticket struct {
	Password string // of the administrator
	Running  bool   // a process has locked the folder

	dir, id string
}

// Leave puts a request into a data folder, in place of an earlier one.
func Leave(dir, name string) (*Ticket, error) {
	if err := access.CheckName(name); err != nil {
		return nil, err
	}
	t := &Ticket{Password: rand.Text(), dir: dir, id: rand.Text()}
	hash, err := access.HashPassword(name, t.Password, false)
	if err != nil {
		return nil, err
	}
	switch lock, err := disk.Lock(dir, 0); {
	case errors.Is(err, disk.ErrLocked):
		t.Running = true
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%s is not the data folder of a server", dir)
	case err != nil:
		return nil, err
	default:
		_ = lock.Close() // nothing was written
	}
	return t, write(dir, requestFile, request{ID: t.id, Name: name, Password: *hash})
}

// Await waits until the server has carried out the request, and returns its warning.
func (t *Ticket) Await(ctx context.Context) (warning string, err error) {
	for waits := ""; ; {
		var a answer
		switch _, err := read(t.dir, answerFile, &a); {
		case err != nil || a.ID != t.id:
		case a.Waits != "":
			waits = a.Waits
		default:
			if _ = os.Remove(filepath.Join(t.dir, answerFile)); a.Error != "" {
				return "", errors.New(a.Error)
			}
			return a.Warning, nil
		}
		if !sleep.For(ctx, answerInterval) {
			return "", fmt.Errorf("%w: %s", ErrWaits, cmp.Or(waits, "the server has not answered; read its log"))
		}
	}
}
