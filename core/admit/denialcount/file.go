package denialcount

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/replica/disk"
)

const (
	fileName     = "denial-counts" // also the context of the encryption
	saveInterval = 5 * time.Second // the least time between two writes of the file
)

// File keeps a table in the data directory. No client's write waits for the file, and no fault of it stops the member.
type File[E any] struct {
	Table  *Table[E]
	Dir    string
	Cipher disk.Cipher // nil: clear text
	Logger *slog.Logger

	failing bool // the last write has failed. Load, Run and Flush never run at the same time
}

// envelope is the content of the file.
type envelope struct {
	Key      string // the id of the key; "" for clear text
	Checksum uint32
	Sealed   []byte // a Snapshot as JSON
}

// Load fills the table, if the data directory accepts the key of the file. It rewrites a file that has an earlier key.
func (f *File[E]) Load(accepts func(key string) bool) {
	f.removeUnfinished()
	snapshot, key, err := f.read(accepts)
	if errors.Is(err, os.ErrNotExist) {
		return
	}
	if err != nil {
		f.Logger.Warn("cannot read the counts of audit mode, which start again from zero", "file", f.path(), "error", err)
		snapshot = Snapshot[E]{LostAt: time.Now().UnixMilli()}
	}
	f.Table.restore(snapshot)
	if err != nil || key != blockfiles.KeyOf(f.Cipher) {
		f.save()
	}
}

// Run saves the changes of the table until ctx ends.
func (f *File[E]) Run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-f.Table.changed:
			f.save()
		}
		select {
		case <-ctx.Done():
		case <-time.After(saveInterval):
		}
	}
}

// Flush saves the changes that Run has left.
func (f *File[E]) Flush() {
	select {
	case <-f.Table.changed:
		f.save()
	default:
	}
}

func (f *File[E]) path() string { return filepath.Join(f.Dir, fileName) }

// removeUnfinished deletes the temporary files that a crash has left. After an error, the next start tries again.
func (f *File[E]) removeUnfinished() {
	entries, _ := os.ReadDir(f.Dir)
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), fileName+".") {
			_ = os.Remove(filepath.Join(f.Dir, entry.Name()))
		}
	}
}

func (f *File[E]) read(accepts func(key string) bool) (s Snapshot[E], key string, err error) {
	content, err := os.ReadFile(f.path())
	if err != nil {
		return s, "", err
	}
	var e envelope
	if err := json.Unmarshal(content, &e); err != nil {
		return s, "", err
	}
	if e.Key != blockfiles.KeyOf(f.Cipher) && !accepts(e.Key) {
		return s, "", errors.New("the file is not encrypted like the data directory")
	}
	plain, err := blockfiles.Unseal(e.Sealed, e.Checksum, e.Key, []byte(fileName), f.Cipher)
	if err == nil {
		err = json.Unmarshal(plain, &s)
	}
	return s, e.Key, err
}

// save writes the file. After an error, Run tries again.
func (f *File[E]) save() {
	err := f.write()
	if err != nil {
		f.Table.noteChange()
		if !f.failing {
			f.Logger.Warn("cannot save the counts of audit mode: a restart would lose the latest counts", "error", err)
		}
	}
	f.failing = err != nil
}

func (f *File[E]) write() error {
	plain, err := json.Marshal(f.Table.Snapshot())
	if err != nil {
		return err
	}
	sealed, checksum, err := blockfiles.Seal(plain, []byte(fileName), f.Cipher)
	if err != nil {
		return err
	}
	content, err := json.Marshal(envelope{blockfiles.KeyOf(f.Cipher), checksum, sealed})
	if err != nil {
		return err
	}
	return disk.WriteFile(f.path(), string(content))
}
