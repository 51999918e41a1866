//go:build linux && (amd64 || arm64)

package confine

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
)

// fileID identifies an inode. Landlock attaches rules to inodes, so a rule applies to every name of a file.
type fileID struct{ device, inode uint64 }

func idOf(info os.FileInfo) fileID {
	stat := info.Sys().(*syscall.Stat_t)
	return fileID{stat.Dev, stat.Ino}
}

// mark is a set of reasons why a file does not get all rights.
type mark uint8

const (
	private mark = 1 << iota
	readOnly
	abovePrivate  // a directory on the way to a private path
	aboveReadOnly // a directory on the way to a read-only path
)

// layout has the files of Limits, and the directories on the way to them, at one moment.
type layout struct {
	marks  map[fileID]mark
	causes map[fileID]string   // a private path at or below the file
	names  map[fileID][]string // the known entries of a directory, which this user may be unable to list
	mounts []mount
}

// newLayout looks up the paths of limits, and those through which any process could reach the member.
func newLayout(limits Limits, tempDir string) *layout {
	l := &layout{marks: map[fileID]mark{}, causes: map[fileID]string{}, names: map[fileID][]string{}, mounts: readMounts()}
	for _, path := range []string{"/dev/tty", "/proc/self/fd/1", "/proc/self/fd/2"} { // the terminal and the log
		l.add(path, private, abovePrivate)
	}
	for _, path := range limits.Private {
		l.add(path, private, abovePrivate)
	}
	for _, path := range []string{"/proc", "/sys"} { // a write there can kill the member's cgroup
		l.follow(path, readOnly, aboveReadOnly)
	}
	l.add(ownExecutable, readOnly, aboveReadOnly)
	if path, err := os.Executable(); err == nil { // an upgrade may have replaced the file
		l.add(path, readOnly, aboveReadOnly)
	}
	for _, path := range limits.ReadOnly {
		l.add(path, readOnly, aboveReadOnly)
	}
	l.follow(tempDir, 0, abovePrivate) // the directories beside it belong to other processes
	for _, path := range limits.Wanted {
		l.follow(path, 0, 0)
	}
	return l
}

// add marks a path with its other mount points. It also marks the rotated copies of a private path.
func (l *layout) add(path string, own, above mark) {
	resolved := l.follow(path, own, above)
	if resolved == "" {
		return
	}
	for _, alias := range aliases(l.mounts, resolved) {
		l.follow(alias, own, above)
	}
	if own != private || within(resolved, "/dev") && !within(resolved, "/dev/shm") {
		return
	}
	dir, name := filepath.Split(resolved)
	info, err := os.Lstat(resolved)
	isLinkedFile := name != filepath.Base(path) && err == nil && info.Mode().IsRegular()
	for _, other := range listNames(dir) {
		if isCopy(other, name) || isLinkedFile && isOtherVersion(other, name) {
			l.follow(dir+other, own, above)
		}
	}
}

var number = regexp.MustCompile(`\d+`)

// isOtherVersion reports whether two names differ only in their numbers. Certbot, for example, keeps privkey1.pem when it
// points the link privkey.pem to privkey2.pem.
func isOtherVersion(name, target string) bool {
	return number.ReplaceAllString(name, "0") == number.ReplaceAllString(target, "0")
}

// copySuffix matches what logrotate, editors and operators append to the name of a file that they replace.
var copySuffix = regexp.MustCompile(`^([._-](\d[\dTZ:]*|old|new|bak|backup|orig|save|tmp|swp|gz|xz|zst|bz2))*~?$`)

// isCopy reports whether a name looks like that of an earlier or a coming version of the original.
func isCopy(name, original string) bool {
	suffix, ok := strings.CutPrefix(name, original)
	if !ok {
		suffix, ok = strings.CutPrefix(name, "."+original)
	}
	return ok && suffix != "" && copySuffix.MatchString(suffix)
}

// maxLinks is the number of symbolic links that Linux follows in one path.
const maxLinks = 40

// follow resolves a path as the kernel does. It gives the mark above to each directory that it passes, so that a process
// cannot replace a link or a parent either. It returns the path without links, or "" if it has marked no file.
func (l *layout) follow(path string, own, above mark) string {
	if path == "" {
		return ""
	}
	current, rest := "/", strings.Split(path, "/")
	if !filepath.IsAbs(path) {
		dir, _ := syscall.Getwd() // a deleted directory has no files
		rest = append(strings.Split(dir, "/"), rest...)
	}
	for links := 0; len(rest) > 0; {
		name := rest[0]
		rest = rest[1:]
		if name == "" || name == "." || name == ".." {
			current = filepath.Join(current, name)
			continue
		}
		dir, err := os.Lstat(current)
		if err != nil || !dir.IsDir() || links > maxLinks {
			return ""
		}
		if !within(current, "/proc") { // its entries come and go, and a process needs its own
			l.mark(dir, above, path)
			l.names[idOf(dir)] = append(l.names[idOf(dir)], name)
		}
		target, err := os.Readlink(filepath.Join(current, name))
		if err != nil {
			current = filepath.Join(current, name)
			continue
		}
		links++
		rest = append(strings.Split(target, "/"), rest...)
		if filepath.IsAbs(target) {
			current = "/"
		}
	}
	info, err := os.Lstat(current)
	if err != nil || info.Mode()&os.ModeCharDevice != 0 && !isTerminal(current) { // a log may go to /dev/null
		return ""
	}
	l.mark(info, own, path)
	return current
}

func (l *layout) mark(file os.FileInfo, m mark, path string) {
	l.marks[idOf(file)] |= m
	if m == private || m == abovePrivate {
		l.causes[idOf(file)] = path
	}
}

func isTerminal(path string) bool {
	return strings.HasPrefix(path, "/dev/tty") || within(path, "/dev/pts") || path == "/dev/console"
}

// within reports whether a clean, absolute path is dir or lies below it.
func within(path, dir string) bool {
	return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/")
}

// listNames returns the entries of a directory, as far as this user may list them.
func listNames(dir string) []string {
	file, err := os.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return nil
	}
	defer file.Close()
	names, _ := file.Readdirnames(0) // a missing name gets no rights
	return names
}
