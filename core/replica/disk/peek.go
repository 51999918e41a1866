package disk

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// Peek is OpenEncryptedFolder for a folder that a running node may use. It takes no lock, and reads the copy of the meta
// store instead of the database. So a read of the result can find damage where the node is only writing. The result is
// nil if the folder has no log, or no intact copy.
func Peek(dir string, cipher Cipher) (*Folder, error) {
	if err := refuseUnfinished(dir); err != nil {
		return nil, err
	}
	record, err := os.ReadFile(filepath.Join(logDir(dir), metaCopyName))
	if errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("log: %w", err)
	}
	var copied metaContent
	if json.Unmarshal(decodeRecord(record), &copied) != nil {
		return nil, nil
	}
	meta := &metaFiles{dir: logDir(dir), inOrder: true}
	meta.content.Store(&copied)
	folder, err := openFolder(dir, meta, cipher)
	if errors.Is(err, ErrKey) || errors.Is(err, fs.ErrPermission) {
		return nil, err
	}
	return folder, nil
}

// KnownLists returns the hashes of the member lists with which the node has started: that of its cluster, that of the
// cluster from which it was restored, and that of its last start.
func (f *Folder) KnownLists() ([]cluster.ID, error) {
	restored, err := readNumber(f.meta, keyRestored)
	last, lastErr := readNumber(f.meta, keyMemberList)
	return []cluster.ID{f.Cluster, cluster.ID(restored), cluster.ID(last)}, errors.Join(err, lastErr)
}

// Members returns the newest member list in the snapshots and the log.
func (f *Folder) Members() (members []cluster.Member, err error) {
	snapshots, err := f.Snapshots()
	if err != nil {
		return nil, err
	}
	var from uint64
	if i := slices.IndexFunc(snapshots, func(s Snapshot) bool { return s.Err == nil }); i >= 0 {
		members, from = snapshots[i].Members, snapshots[i].Index+1
	}
	for entry, err := range f.Entries(from) {
		if err == nil && entry.Kind == KindMembers {
			members, err = entry.Members()
		}
		if err != nil {
			return nil, err
		}
	}
	return members, nil
}
