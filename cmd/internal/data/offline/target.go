package offline

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
)

// Target names where a backup goes: a new file, or a pipe.
type Target struct {
	Name  string
	Keys  backupkey.Keys
	Store storage.Store

	Verify bool // SaveState reads the new file again, because it will replace older ones

	pipe   io.Writer // nil for a new file
	opened *os.File  // the pipe, unless it is standard output
}

// OpenTarget returns the target of a name: stdout for "-", a pipe or device that has the name, or else a new file. It waits
// for the reader of a named pipe. The caller closes the target.
func OpenTarget(name string, stdout io.Writer) (t Target, err error) {
	t = Target{Name: name}
	switch info, err := os.Stat(name); {
	case name == standardStream:
		t = Target{Name: "standard output", pipe: stdout}
	case err != nil:
		return t, nil
	case isSameFile(stdout, info):
		t.pipe = stdout
	case info.Mode()&(os.ModeNamedPipe|os.ModeCharDevice) != 0, isDescriptor(name):
		if t.opened, err = os.OpenFile(name, os.O_WRONLY|os.O_APPEND, 0); err != nil {
			return t, err
		}
		t.pipe = t.opened
	}
	if isTerminal(t.pipe) {
		return t, errors.Join(fmt.Errorf("%s is a terminal: name a file, or pipe the backup into a program", t.Name), t.Close())
	}
	return t, nil
}

// isDescriptor reports whether a name refers to a file that the shell has opened for this process.
func isDescriptor(name string) bool {
	dir := filepath.Dir(name)
	return dir == "/dev/fd" || dir == "/proc/self/fd"
}

// IsPipe reports whether the backup goes anywhere but into a new file.
func (t Target) IsPipe() bool { return t.pipe != nil }

// Close closes a pipe that OpenTarget has opened.
func (t Target) Close() error {
	if t.opened == nil {
		return nil
	}
	return t.opened.Close()
}

// check returns an error if the name of a new file is taken.
func (t Target) check() error {
	if t.IsPipe() {
		return nil
	}
	if !t.Store.IsBucket() {
		return absent(t.Name)
	}
	if !storage.CanBeObject(t.Name) {
		return fmt.Errorf("%s is a prefix: add a name for the backup, or --keep", t.Name)
	}
	_, err := t.Store.Stat(t.Name)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = fmt.Errorf("%s exists already", t.Name)
	}
	return err
}

// save writes a point. A new file gets its name when it is complete. After a failure a pipe has no checksum, so
// that no reader accepts its bytes.
func (t Target) save(p point) (saved Saved, err error) {
	counted := &tallied{point: p, last: p.about().Index}
	content := func(w io.Writer) error { return write(w, counted, t.Keys) }
	var size int64
	switch {
	case t.IsPipe():
		size, err = writePipe(t.pipe, content)
	case t.Store.IsBucket():
		err = t.Store.Upload(t.Name, func(w io.Writer) (err error) {
			size, err = writePipe(w, content)
			return err
		})
	default:
		size, err = WriteNew(t.Name, func(f *os.File) error { return content(f) })
	}
	saved = Saved{Head: p.about(), Entries: counted.count, Last: counted.last, Bytes: size}
	saved.Encrypted = t.Keys.Name()
	return saved, err
}

// writePipe calls write with a pipe. If that is a file, as after the shell's >, the bytes are on disk when it returns.
func writePipe(pipe io.Writer, write func(io.Writer) error) (size int64, err error) {
	w := &countingWriter{to: pipe}
	if err := write(w); err != nil {
		return w.size, err
	}
	if f, ok := pipe.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return w.size, f.Sync()
		}
	}
	return w.size, nil
}

// countingWriter counts the bytes that pass through it.
type countingWriter struct {
	to   io.Writer
	size int64
}

// Write implements io.Writer.
func (c *countingWriter) Write(b []byte) (int, error) {
	n, err := c.to.Write(b)
	c.size += int64(n)
	return n, err
}
