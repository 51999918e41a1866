package offline

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/term"

	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

// standardStream means standard input or standard output in place of a file name.
const standardStream = "-"

// Source names what a command reads: a saved file, a folder, or a backup that came through a pipe.
type Source struct {
	Name  string
	Keys  backupkey.Keys
	Store storage.Store

	KeepLeases bool  // a restore leaves the leases valid; see core.MarkRestoredWithLeases
	Above      int64 // a zxid above which a cluster from RestoreAt continues; 0: none

	Configured []cluster.Member // cluster.members, with which a restored member may start although the restore lists others

	Implied bool // see disk.Backup.Implied

	// ChooseMembers, unless it is nil, gets the voters of the old cluster, and the time of its state. It returns the members
	// of the new cluster and the value for Configured, or refuses the restore.
	ChooseMembers func(voters []cluster.Member, at time.Time) (members, configured []cluster.Member, err error)

	piped []byte // the whole backup, because readers go through it several times; nil for a file or a folder

	prefix bool // the name is a directory of a bucket

	hides func(number int) bool // reports the files of a folder that belong to other clusters; may be nil
}

// OpenSource returns the source of a name. It reads a pipe to its end, and stdin for the name "-".
func OpenSource(name string, stdin io.Reader) (Source, error) {
	if name == standardStream {
		return readPipe("standard input", stdin)
	}
	info, err := os.Stat(name)
	if err != nil || info.IsDir() || info.Mode().IsRegular() {
		return Source{Name: name}, err
	}
	if isSameFile(stdin, info) { // a socket cannot be opened by its name
		return readPipe(name, stdin)
	}
	pipe, err := os.Open(name)
	if err != nil {
		return Source{Name: name}, err
	}
	defer pipe.Close()
	return readPipe(name, pipe)
}

// OpenInBucket returns the source of a URL, which names an object or a prefix.
func OpenInBucket(store storage.Store, url string) (s Source, err error) {
	s = Source{Name: url, Store: store}
	if s.prefix, err = store.IsPrefix(url); err != nil || s.prefix {
		return s, err
	}
	content, closer, err := s.content()
	if err != nil {
		return s, err
	}
	defer closer.Close()
	begin := make([]byte, min(boltBegin, content.Size()))
	if _, err = content.ReadAt(begin, 0); err == nil && isFromEtcdctl(begin) {
		s.piped, err = io.ReadAll(content) // so that OnlyKeys cannot fail
	}
	return s, err
}

// readPipe reads a backup into memory. It stops after the first bytes if they are not those of a backup.
func readPipe(name string, pipe io.Reader) (Source, error) {
	if isTerminal(pipe) {
		return Source{Name: name}, fmt.Errorf("%s is a terminal: name a file, or pipe the backup in", name)
	}
	content := bytes.NewBuffer([]byte{})
	_, err := io.CopyN(content, pipe, boltBegin)
	if bytes.HasPrefix(content.Bytes(), []byte(fileMagic)) || isFromEtcdctl(content.Bytes()) {
		_, err = content.ReadFrom(pipe)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return Source{Name: name}, inFile(name, err)
	}
	return Source{Name: name, piped: content.Bytes()}, nil
}

func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// isSameFile reports whether a standard stream is the file of info.
func isSameFile(stream any, info os.FileInfo) bool {
	f, ok := stream.(*os.File)
	if !ok {
		return false
	}
	own, err := f.Stat()
	return err == nil && os.SameFile(own, info)
}

// IsFolder reports whether the source is a folder.
func (s Source) IsFolder() bool {
	if s.piped != nil || s.Store.IsBucket() {
		return s.prefix
	}
	info, err := os.Stat(s.Name)
	return err == nil && info.IsDir()
}

// content opens the bytes of a source that is no folder.
func (s Source) content() (*io.SectionReader, io.Closer, error) {
	if s.piped != nil {
		return io.NewSectionReader(bytes.NewReader(s.piped), 0, int64(len(s.piped))), io.NopCloser(nil), nil
	}
	return s.Store.Open(s.Name)
}

// openFile opens a saved file, and compares its checksum.
func (s Source) openFile() (*file, error) {
	content, closer, err := s.content()
	if err != nil {
		return nil, err
	}
	p, err := readFile(content, content.Size(), s.Keys)
	if err != nil {
		return nil, errors.Join(inFile(s.Name, err), closer.Close())
	}
	if p.head.Encrypted == "" {
		noteClearText(s.Keys, s.Name)
	}
	p.closer = closer
	return p, nil
}

func noteClearText(keys backupkey.Keys, file string) {
	if keys.OnClearText != nil {
		keys.OnClearText(file)
	}
}

// base returns the base of a number in a folder of 'grove backup follow'.
func (s Source) base(number int) Source {
	return Source{Name: BaseName(s.Name, number), Keys: s.Keys, Store: s.Store}
}

// open opens a data folder, or a saved file.
func (s Source) open() (point, error) {
	if s.prefix {
		return nil, fmt.Errorf("%s is a prefix: name one of the backups in it", s.Name)
	}
	if s.IsFolder() {
		return openFolder(s.Name, s.Keys)
	}
	return s.openFile()
}
