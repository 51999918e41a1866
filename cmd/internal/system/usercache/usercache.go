// Package usercache finds a cache folder that no other user can read or change, so that it can hold machine code.
package usercache

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Root returns the user's cache folder. Only tests replace it.
var Root = os.UserCacheDir

// Disable makes Folder fail, so that tests leave the user's cache alone. TestMain calls it. Setting XDG_CACHE_HOME instead
// would also move the caches of the compilers that tests run.
func Disable() {
	Root = func() (string, error) { return "", errors.New("the cache is disabled") }
}

// Folder returns grove/NAME in the user's cache folder, without symbolic links, and creates it if need be. It creates no
// home folder, and nothing in a folder of another user, as under sudo.
func Folder(name string) (string, error) {
	cache, err := Root()
	if err != nil {
		return "", err
	}
	cache = filepath.Clean(cache)
	folder := filepath.Dir(cache)
	for _, child := range []string{filepath.Base(cache), "grove", name} {
		if folder, err = resolve(folder); err != nil {
			return "", err
		}
		folder = filepath.Join(folder, child)
		if err := os.Mkdir(folder, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
			return "", err
		}
	}
	// The caller deletes old files, so the folder itself must not be a link to other data.
	info, err := os.Lstat(folder)
	if err != nil {
		return "", err
	}
	if !info.IsDir() || !isPrivate(info) {
		return "", errors.New(folder + " is not a private folder of this user")
	}
	return folder, nil
}

// resolve returns a path without symbolic links, or an error if another user could replace a part of it.
func resolve(folder string) (string, error) {
	folder, err := filepath.EvalSymlinks(folder)
	if err != nil {
		return "", err
	}
	for at := folder; ; at = filepath.Dir(at) {
		info, err := os.Lstat(at)
		switch {
		case err != nil:
			return "", err
		case !isProtected(info):
			return "", errors.New("another user can change " + at)
		case at == filepath.Dir(at):
			return folder, nil
		}
	}
}
