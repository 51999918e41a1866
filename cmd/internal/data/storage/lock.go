package storage

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/grove-coordination/grove/core/replica/disk"
)

// claimName has a counter and a random text. The writer with the last name owns a prefix.
const claimName = "LOCK-%010d-%s"

// ErrReplaced is in the error of a writer that a later caller of Lock has replaced.
var ErrReplaced = errors.New("another 'grove backup follow' has taken over")

// Lock makes the caller the only writer of a directory, and returns the store to write with. In the file system it fails if
// there is another writer. A bucket cannot tell whether that writer is alive, so there the caller replaces that writer.
func (s Store) Lock(dir string) (Store, io.Closer, error) {
	if !s.IsBucket() {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return s, nil, err
		}
		lock, err := disk.Lock(dir, os.O_CREATE)
		if err != nil {
			return s, nil, fmt.Errorf("%s: %w", dir, err)
		}
		return s, lock, nil
	}
	earlier, counter, err := s.claims(dir)
	if err != nil {
		return s, nil, err
	}
	s.claim = Join(dir, fmt.Sprintf(claimName, counter+1, rand.Text()))
	if err := s.putClaim(); err != nil {
		return s, nil, err
	}
	_ = inParallel(len(earlier), func(i int) error { return s.remove(earlier[i]) }) // they have no effect any more
	return s, bucketLock{s}, nil
}

func (s Store) putClaim() error {
	return s.failure(s.objects.Put(s.ctx, s.claim, strings.NewReader("grove backup follow\n")))
}

// bucketLock tells the next writer of a prefix that the caller of Lock has ended.
type bucketLock struct{ store Store }

// Close implements io.Closer. If the store refuses the delete, the next writer only has to wait.
func (l bucketLock) Close() error {
	ctx, cancel := context.WithTimeout(l.store.ctx, deleteTimeout)
	defer cancel()
	_ = l.store.objects.Delete(ctx, l.store.claim)
	return nil
}

// HasLock reports whether the names in a prefix show that its last writer may still run.
func HasLock(names []string) bool {
	claims, _ := claimsIn("", names)
	return len(claims) > 0
}

// CheckLock returns ErrReplaced if another writer has replaced the caller of Lock. If anything has deleted the caller's
// object, CheckLock writes that object again, and returns ErrStore, so that the caller reads the directory again.
func (s Store) CheckLock() error {
	if s.claim == "" {
		return nil
	}
	switch claims, _, err := s.claims(Dir(s.claim)); {
	case err != nil:
		return err
	case len(claims) == 0:
		return cmp.Or(s.putClaim(), s.failure(fmt.Errorf("%s was deleted", s.claim)))
	case claims[len(claims)-1] != s.claim:
		return fmt.Errorf("%w %s", ErrReplaced, Dir(s.claim))
	}
	return nil
}

// claims returns the objects that Lock has written, in order, and the highest counter.
func (s Store) claims(dir string) (claims []string, highest int, err error) {
	names, err := s.Names(dir)
	claims, highest = claimsIn(dir, names)
	return claims, highest, err
}

func claimsIn(dir string, names []string) (claims []string, highest int) {
	for _, name := range names {
		var counter int
		if _, err := fmt.Sscanf(name, claimName, &counter, new(string)); err == nil {
			claims, highest = append(claims, Join(dir, name)), counter
		}
	}
	return claims, highest
}
