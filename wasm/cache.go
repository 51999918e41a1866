package wasm

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tetratelabs/wazero"
)

// The cache folder has a folder for each module. In it are the file that wazero writes and a seal, which is the digest of
// that file. wazero compares only a part of what it reads: it would run a damaged file, and could end the process.

// What the cache folder keeps at most. The engine itself never takes anything away.
const (
	maxCacheFiles = 512 // two for each module
	maxCacheBytes = 512 * mib
)

const sealName = "seal"

// compileCached compiles a module with a folder that keeps its machine code. An error may be that of the module or of the
// folder. A folder that has no valid seal is made anew.
func (e *Engine) compileCached(ctx context.Context, module []byte, folder string) (*environment, error) {
	sealed, damaged := checkSeal(folder)
	if damaged {
		e.config.Logger.Warn("a compiled module was damaged: it is compiled again", "room", "wasm", "folder", folder)
		if e.config.Damaged != nil {
			e.config.Damaged.Add()
		}
	}
	if !sealed {
		if err := os.RemoveAll(folder); err != nil {
			return nil, cacheError{err}
		}
	}
	cache, err := wazero.NewCompilationCacheWithDir(folder)
	if err != nil {
		return nil, cacheError{err}
	}
	env, err := e.compileIn(ctx, cache, module)
	if err != nil {
		_ = os.RemoveAll(folder) // the next start fills it again
		return nil, err
	}
	if !sealed {
		if err := seal(folder); err != nil {
			e.config.Logger.Debug("a compiled module is not kept", "room", "wasm", "error", err)
		}
		e.tidyCache(folder)
	}
	return env, nil
}

// cacheError is about the cache folder, and not about the module.
type cacheError struct{ error }

// isOfCache reports whether an error is about the cache folder. wazero reports some of them when it compiles.
func isOfCache(err error) bool {
	_, ofFolder := errors.AsType[cacheError](err)
	_, ofFile := errors.AsType[*fs.PathError](err)
	_, ofRename := errors.AsType[*os.LinkError](err)
	return ofFolder || ofFile || ofRename || strings.HasPrefix(err.Error(), "compilationcache: ")
}

// checkSeal reports whether a folder has exactly the file that was sealed. It is damaged if it has a whole seal and one
// file, and they differ. A crash or another version of wazero leaves other numbers of files and bytes.
func checkSeal(folder string) (sealed, damaged bool) {
	want, err := os.ReadFile(filepath.Join(folder, sealName))
	if err != nil || len(want) != sha256.Size {
		return false, false
	}
	got, err := digestOf(folder)
	sealed = err == nil && string(got) == string(want)
	return sealed, err == nil && !sealed
}

// seal notes the digest of the file that wazero has written. A seal that was cut off by a crash is not valid.
func seal(folder string) error {
	sum, err := digestOf(folder)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(folder, sealName), sum, 0o600)
}

// digestOf is the digest of the one file in the folder of a module that is not the seal.
func digestOf(folder string) ([]byte, error) {
	files, err := cachedFiles(folder)
	if err != nil {
		return nil, err
	}
	files = slices.DeleteFunc(files, func(file cached) bool { return filepath.Base(file.path) == sealName })
	if len(files) != 1 {
		return nil, fmt.Errorf("%s has %d files of wazero, not one", folder, len(files))
	}
	content, err := os.ReadFile(files[0].path)
	if err != nil {
		return nil, err
	}
	name, err := filepath.Rel(folder, files[0].path)
	sum := sha256.Sum256(append([]byte(name), content...))
	return sum[:], err
}

// tidyCache takes the oldest compiled modules out of the cache folder when it holds too much: those of earlier versions
// of rules, of the server and of the engine. One that is taken while it is needed is compiled again at the next start.
// tidyCache leaves a sixteenth of the cache free, and lists all its files again only when added modules have filled that.
func (e *Engine) tidyCache(added string) {
	e.tidying.Lock()
	defer e.tidying.Unlock()
	if e.cacheRoom.take(added) {
		return
	}
	e.cacheRoom = room{maxCacheFiles / 16, maxCacheBytes / 16}
	if err := trim(e.config.CacheDir, maxCacheFiles-e.cacheRoom.files, maxCacheBytes-e.cacheRoom.bytes); err != nil {
		e.config.Logger.Warn("cannot delete old files in the cache of compiled modules", "room", "wasm", "error", err)
	}
}

// room holds what is known to be free in the cache folder.
type room struct {
	files int
	bytes int64
}

// take subtracts the files of a folder, and reports whether they fit.
func (r *room) take(folder string) bool {
	list, err := cachedFiles(folder)
	for _, file := range list {
		r.files, r.bytes = r.files-1, r.bytes-file.size
	}
	return err == nil && r.files >= 0 && r.bytes >= 0
}

// cached is a file in the cache folder.
type cached struct {
	path string
	size int64
	made time.Time
}

// trim leaves the newest files of a folder and those below it.
func trim(folder string, files int, bytes int64) error {
	list, err := cachedFiles(folder)
	if err != nil {
		return err
	}
	slices.SortFunc(list, func(a, b cached) int { return cmp.Or(b.made.Compare(a.made), cmp.Compare(a.path, b.path)) })
	for i, file := range list {
		if bytes -= file.size; i < files && bytes >= 0 {
			continue
		}
		if err := os.Remove(file.path); err != nil && !os.IsNotExist(err) {
			return err
		}
		for in := filepath.Dir(file.path); in != folder && os.Remove(in) == nil; in = filepath.Dir(in) { // ends at one that is not empty
		}
	}
	return nil
}

// cachedFiles lists the files of a folder and those below it. What another process deletes meanwhile is left out.
func cachedFiles(folder string) (list []cached, err error) {
	err = filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil {
			list = append(list, cached{path, info.Size(), info.ModTime()})
		}
		return err
	})
	return list, err
}
