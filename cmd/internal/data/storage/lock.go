package storage

import (
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/grove-coordination/grove/core/replica/disk"
)

// claimName has a counter and a random text. The writer with the last name owns a prefix.
const claimName = "LOCK-%010d-%s"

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
	if err := s.objects.Put(s.ctx, s.claim, strings.NewReader("grove backup follow\n")); err != nil {
		return s, nil, s.failure(err)
	}
	_ = inParallel(len(earlier), func(i int) error { return s.remove(earlier[i]) }) // they have no effect any more
	return s, io.NopCloser(nil), nil
}

// CheckLock returns an error if another writer has replaced the caller of Lock.
func (s Store) CheckLock() error {
	if s.claim == "" {
		return nil
	}
	claims, _, err := s.claims(Dir(s.claim))
	if err == nil && len(claims) > 0 && claims[len(claims)-1] != s.claim {
		return fmt.Errorf("another 'grove backup follow' has taken over %s: give each command its own prefix", Dir(s.claim))
	}
	return err
}

// claims returns the objects that Lock has written, in order, and the highest counter.
func (s Store) claims(dir string) (claims []string, highest int, err error) {
	names, err := s.Names(dir)
	for _, name := range names {
		var counter int
		if _, err := fmt.Sscanf(name, claimName, &counter, new(string)); err == nil {
			claims, highest = append(claims, Join(dir, name)), counter
		}
	}
	return claims, highest, err
}
