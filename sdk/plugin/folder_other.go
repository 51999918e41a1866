//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly)

package plugin

import (
	"io"
	"os"
	"path/filepath"
)

// markFolder marks nothing where files cannot be locked, and so nothing is taken for abandoned.
func markFolder(path string) (io.Closer, error) { return os.Create(filepath.Join(path, markName)) }

func abandoned(string) bool { return false }

func notedGroup(string) string { return "" }
