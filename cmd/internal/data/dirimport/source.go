package dirimport

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/data/filesync"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// These limits apply to a source after its symbolic links are followed.
const (
	maxEntries = 65_000 // a transaction can check so many nodes
	maxBytes   = 1 << 30
)

var errTooLarge = errors.New("the files have more than 1 GiB; import each subdirectory separately")

// Source holds the content of a directory.
type Source struct {
	top      *entry
	resolved string // the absolute path of the directory, without symbolic links

	exclude exclusions
	masks   map[string]fs.FileMode // results of reachable

	files   []*entry
	entries int
	bytes   int64
}

// entry is a file, a directory, or the original of a copied node.
type entry struct {
	file     string            // its path, beginning with the directory as the user has typed it
	relative string            // its path below the source, with slashes
	resolved string            // the absolute path of a file, without symbolic links
	mode     fs.FileMode       // of a file, without the permissions that its directories deny
	secret   bool              // the user has declared the file private on the hosts
	data     []byte            // nil for a directory
	children map[string]*entry // nil for a file
	excluded []string          // names in the directory, sorted

	original *subtree.Live // in a copy, whose entries have both data and children
	ownACL   bool          // the ACL of the original differs from that of its parent
}

func (e *entry) isDir() bool { return e.children != nil && e.original == nil }

// Read loads a directory. It skips .git and the state of 'grove watch', and follows the symbolic links that stay inside.
// It does not open what the patterns in exclude match. They have the syntax of .gitignore.
func Read(dir string, exclude ...string) (*Source, error) {
	info, err := os.Stat(dir)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return nil, fmt.Errorf("%s is not a directory; 'grove put PATH --file FILE' stores one file", dir)
	}
	s := &Source{masks: make(map[string]fs.FileMode)}
	if s.exclude, err = parseExclusions(dir, exclude); err != nil {
		return nil, err
	}
	if s.resolved, err = resolve(dir); err != nil {
		return nil, err
	}
	if s.top, err = s.readDir(dir, "", s.resolved, nil); err != nil {
		return nil, err
	}
	return s, s.readFiles()
}

// readFiles reads the data, after readDir has checked the sizes. It checks them again, because a file may have grown.
func (s *Source) readFiles() error {
	s.bytes = 0
	for _, e := range s.files {
		data, err := os.ReadFile(e.resolved)
		if err != nil {
			return err
		}
		s.bytes += int64(len(data))
		if s.bytes > maxBytes {
			return errTooLarge
		}
		if len(data) > 0 {
			e.data = data
		}
	}
	return nil
}

// resolve returns an absolute path without symbolic links. Unlike filepath.Abs, it follows a link before it applies "..".
func resolve(dir string) (string, error) {
	if !filepath.IsAbs(dir) {
		current, err := os.Getwd()
		if err != nil {
			return "", err
		}
		dir = current + string(filepath.Separator) + dir
	}
	return filepath.EvalSymlinks(dir)
}

// HasFiles reports whether the source contains more than directories and placeholders.
func (s *Source) HasFiles() bool {
	return slices.ContainsFunc(s.files, func(f *entry) bool { return !isPlaceholder(path.Base(f.relative), f.data) })
}

// toolFiles are the files that stay in a directory after its content is gone, and that often contain text.
var toolFiles = []string{".gitkeep", ".keep", ".placeholder", ".gitignore", ".gitattributes", ".DS_Store"}

// isPlaceholder reports whether a file or a node only keeps its directory in existence, as a blank hidden file does.
func isPlaceholder(name string, data []byte) bool {
	return slices.Contains(toolFiles, name) || strings.HasPrefix(name, ".") && len(bytes.TrimSpace(data)) == 0
}

// isHollow reports whether the originals of a subtree are only placeholders and their parents, or a root without data.
func (e *entry) isHollow() bool {
	if len(e.children) == 0 {
		return len(e.data) == 0
	}
	for name, child := range e.children {
		if len(child.children) == 0 && !isPlaceholder(name, child.data) {
			return false
		}
		if len(child.children) > 0 && (len(child.data) > 0 || !child.isHollow()) {
			return false
		}
	}
	return true
}

// readDir reads the directory at a resolved path. The parents are the resolved paths that have led to it.
func (s *Source) readDir(file, relative, resolved string, parents []string) (*entry, error) {
	if slices.Contains(parents, resolved) {
		return nil, fmt.Errorf("%s: symbolic links form a loop", file)
	}
	list, err := os.ReadDir(resolved)
	if err != nil {
		return nil, err
	}
	// Kubernetes keeps the versions of a volume in directories whose names begin with two dots, and links the files to them.
	volume := slices.ContainsFunc(list, func(e fs.DirEntry) bool { return e.Name() == "..data" && e.Type() == fs.ModeSymlink })
	dir := &entry{file: file, relative: relative, children: make(map[string]*entry)}
	for _, item := range list {
		name := item.Name()
		if name == ".git" || filesync.IsReserved(name) || volume && strings.HasPrefix(name, "..") {
			continue
		}
		child, target := filepath.Join(file, name), filepath.Join(resolved, name)
		below := path.Join(relative, name)
		if len(s.exclude) > 0 && s.exclude.match(below, leadsToDir(item, target)) {
			dir.excluded = append(dir.excluded, name)
			continue
		}
		if err := sdk.ValidatePath("/" + name); err != nil {
			return nil, fmt.Errorf("%q: a node cannot have this name: %w", child, err)
		}
		if item.Type() == fs.ModeSymlink {
			if target, err = s.follow(target); err != nil {
				return nil, fmt.Errorf("%s: %w", child, err)
			}
		}
		if dir.children[name], err = s.readEntry(child, below, target, append(parents, resolved)); err != nil {
			return nil, err
		}
	}
	return dir, nil
}

func leadsToDir(item fs.DirEntry, file string) bool {
	if item.Type() != fs.ModeSymlink {
		return item.IsDir()
	}
	info, err := os.Stat(file)
	return err == nil && info.IsDir()
}

// follow returns the target of a link. A link in a pull request must not make the diff print the secrets of the machine.
func (s *Source) follow(link string) (string, error) {
	target, err := filepath.EvalSymlinks(link)
	if err != nil {
		return "", fmt.Errorf("the symbolic link is broken: %w", err)
	}
	relative, err := filepath.Rel(s.resolved, target)
	if err != nil || !filepath.IsLocal(relative) {
		return "", fmt.Errorf("the symbolic link leads out of the directory, to %q; import a copy from 'cp -RL' to include it", target)
	}
	if slices.Contains(strings.Split(filepath.ToSlash(relative), "/"), ".git") {
		return "", errors.New("the symbolic link leads into .git")
	}
	return target, nil
}

func (s *Source) readEntry(file, relative, resolved string, parents []string) (*entry, error) {
	s.entries++
	info, err := os.Lstat(resolved)
	switch {
	case err != nil:
		return nil, err
	case s.entries > maxEntries:
		return nil, fmt.Errorf("there are more than %d files and directories; import each subdirectory separately", maxEntries)
	case info.IsDir():
		return s.readDir(file, relative, resolved, parents)
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is neither a regular file nor a directory", file)
	case info.Size() > wire.HighestFrameLimit:
		return nil, fmt.Errorf("%s is longer than 64 MiB, the most that a server can accept", file)
	case s.bytes+info.Size() > maxBytes:
		return nil, errTooLarge
	}
	mask, err := s.reachable(filepath.Dir(resolved))
	if err != nil {
		return nil, err
	}
	e := &entry{file: file, relative: relative, resolved: resolved, mode: info.Mode() & mask, data: []byte{}}
	s.files = append(s.files, e)
	s.bytes += info.Size()
	return e, nil
}
