package zkdata

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The names of files are a kind, a dot and a zxid in hexadecimal. That of a snapshot can have a third part, which says
// how it is compressed.
const (
	snapshotKind = "snapshot"
	logKind      = "log"
)

// versionFolder is the folder in dataDir and dataLogDir that contains the files.
const versionFolder = "version-2"

// File is a snapshot or a log of ZooKeeper.
type File struct {
	Path string
	// Zxid is that of the last transaction that a snapshot contains for certain, or of the first one in a log.
	Zxid int64
}

// Folder is the folder with the files of a server: dir, or the folder version-2 in it.
func Folder(dir string) (string, error) {
	info, err := os.Stat(dir)
	switch {
	case err != nil:
		return dir, err
	case !info.IsDir():
		return dir, fmt.Errorf("%s is not a folder", dir)
	}
	inside := filepath.Join(dir, versionFolder)
	if info, err := os.Stat(inside); err == nil && info.IsDir() {
		return inside, nil
	}
	return dir, nil
}

// Snapshots lists the snapshots in a folder, the newest first.
func Snapshots(folder string) ([]File, error) {
	list, err := files(folder, snapshotKind)
	slices.Reverse(list)
	return list, err
}

// Logs lists the logs in a folder, the oldest first.
func Logs(folder string) ([]File, error) { return files(folder, logKind) }

// files lists the files of a kind by their zxids.
func files(folder, kind string) ([]File, error) {
	entries, err := os.ReadDir(folder)
	var list []File
	for _, entry := range entries {
		parts := strings.Split(entry.Name(), ".")
		if len(parts) < 2 || parts[0] != kind || entry.IsDir() {
			continue
		}
		if zxid, err := strconv.ParseInt(parts[1], 16, 64); err == nil {
			list = append(list, File{Path: filepath.Join(folder, entry.Name()), Zxid: zxid})
		}
	}
	slices.SortFunc(list, func(a, b File) int { return cmp.Compare(a.Zxid, b.Zxid) })
	return list, err
}

// Every file begins with 4 bytes that say its kind, the version of the format as an int32, and an int64 that nobody uses.
const (
	snapshotMagic = "ZKSN"
	logMagic      = "ZKLG"
	fileVersion   = 2
)

func appendFileHeader(dst []byte, magic string) []byte {
	return appendLong(appendInt(append(dst, magic...), fileVersion), -1)
}

// header reads the header of a file, which must be of the kind.
func (s *stream) header(magic string) {
	var kind [4]byte
	if s.read(kind[:]); s.err == nil && string(kind[:]) != magic {
		s.fail("it begins with %q, and not with %q", kind, magic)
	}
	if version := s.int(); s.err == nil && version != fileVersion {
		s.fail("format version %d is not known", version)
	}
	s.long()
}
