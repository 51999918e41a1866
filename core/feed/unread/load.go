package unread

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/feed/changelog"
	"github.com/grove-coordination/grove/core/replica/disk"
)

const (
	erasedName = "erased"
	// erasedAll is Keeper.erased until the member knows its zxid.
	erasedAll = math.MaxInt64 - 1
)

// Load finds the backlogs on disk, and rewrites the files that have another key than the present one. It drops the files
// with a key that the data directory does not accept. The caller calls it before Run, and before the change
// log loads its own files.
//
// Without the files of the change log, it deletes all backlogs. An operator removes a secret in that way, one member after
// the other. So the member also notes that it must not fetch the earlier changes from the other members again.
//
// Only a file that cannot be deleted is an error, because it might keep a secret.
func (k *Keeper) Load(accepts func(key string) bool) error {
	if !k.cfg.Changes.On() {
		return k.erase()
	}
	files, err := os.ReadDir(k.folder.Path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	found := map[string]backlog{}
	for _, file := range files {
		if file.Name() == erasedName {
			k.erased = readErased(filepath.Join(k.folder.Path, erasedName))
		} else if b := k.loadFile(file, accepts); b != nil {
			found[b.digest] = append(found[b.digest], b)
		} else {
			err = errors.Join(err, os.RemoveAll(filepath.Join(k.folder.Path, file.Name())))
		}
	}
	for digest, blocks := range found {
		run := lastRun(blocks)
		k.backlogs[digest] = run
		for _, b := range blocks {
			if !slices.Contains(run, b) {
				err = errors.Join(err, os.Remove(k.pathOf(b)))
			}
		}
	}
	if err != nil {
		return fmt.Errorf("unread changes: %w", err)
	}
	return nil
}

// loadFile returns the block of a file, after it has rewritten the file if need be. It returns nil if the file is useless.
func (k *Keeper) loadFile(file os.DirEntry, accepts func(key string) bool) *block {
	b := parseName(file.Name())
	info, err := file.Info()
	if b == nil || err != nil {
		return nil
	}
	b.stored = info.Size()
	if key, err := keyOf(k.pathOf(b)); err == nil && key == blockfiles.KeyOf(k.folder.Cipher) {
		return b
	}
	entries, key, err := readFile(k.pathOf(b), b.digest, k.folder.Cipher)
	if err == nil && !accepts(key) {
		err = errors.New("it is not encrypted like the data directory")
	}
	if err == nil {
		b, err = k.write(b.digest, b.from, b.to, entries)
	}
	if err != nil {
		k.cfg.Logger.Warn("a file of unread changes is dropped", "file", file.Name(), "error", err)
		return nil
	}
	return b
}

// keyOf reads the id of a file's key.
func keyOf(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	head := make([]byte, len(fileStart)+blockfiles.KeyOverhead+blockfiles.MaxKey)
	n, _ := f.ReadAt(head, 0) // a short file ends earlier
	key, _, err := blockfiles.ParseHeaderEnd(head[:n], len(fileStart))
	return key, err
}

// lastRun returns the newest blocks that follow each other. After a crash, a block can be there beside its replacement.
func lastRun(blocks []*block) (run backlog) {
	slices.SortFunc(blocks, func(a, b *block) int {
		return cmp.Or(cmp.Compare(b.to.Zxid, a.to.Zxid), cmp.Compare(b.to.Index, a.to.Index))
	})
	for _, b := range blocks {
		if len(run) == 0 || b.to == run[len(run)-1].from {
			run = append(run, b)
		}
	}
	slices.Reverse(run)
	return run
}

// erase deletes all files, and leaves the note for the next start. A member that has never had files needs no note.
func (k *Keeper) erase() error {
	_, ownErr := os.Stat(k.folder.Path)
	_, logErr := os.Stat(filepath.Join(filepath.Dir(k.folder.Path), changelog.Folder))
	if errors.Is(ownErr, os.ErrNotExist) && errors.Is(logErr, os.ErrNotExist) {
		return nil
	}
	err := errors.Join(os.RemoveAll(k.folder.Path), os.MkdirAll(k.folder.Path, 0o700))
	if err == nil {
		err = k.noteErased(erasedAll)
	}
	if err != nil {
		return fmt.Errorf("unread changes: %w", err)
	}
	return nil
}

func (k *Keeper) noteErased(zxid int64) error {
	if err := disk.WriteFile(filepath.Join(k.folder.Path, erasedName), strconv.FormatInt(zxid, 10)+"\n"); err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.erased = zxid
	return nil
}

// readErased returns the zxid of the note. A damaged note erases all that the member has applied at its start.
func readErased(path string) int64 {
	text, _ := os.ReadFile(path)
	zxid, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	if err != nil {
		return erasedAll
	}
	return min(zxid, erasedAll)
}

// Verify reads the files in the data directory of a stopped server, and returns the first damage or error. Of a file whose
// key the cipher lacks, it compares only the checksums.
func Verify(dataDir string, cipher disk.Cipher) error {
	dir := filepath.Join(dataDir, Folder)
	files, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, file := range files {
		if b := parseName(file.Name()); b != nil {
			_, _, err := readFile(filepath.Join(dir, file.Name()), b.digest, cipher)
			if err != nil && !errors.Is(err, blockfiles.ErrNoKey) {
				return err
			}
		}
	}
	return err
}
