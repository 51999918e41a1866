// Package foreign recognizes the data folders of etcd, ZooKeeper and ClickHouse Keeper. Grove cannot read their files, so a
// server that started in such a folder would serve an empty store to clients that expect their data. The package writes
// nothing.
package foreign

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

// Check returns an error if dir has the data of another server and none of Grove. The error names the command that moves
// the data. Check ignores what it cannot read.
func Check(dir string) error {
	if hasAny(dir, "node.id", "cluster.id", "wal/wal-meta.db") {
		return nil
	}
	for _, sub := range usualFolders {
		if owner, remedy := recognize(filepath.Join(dir, sub)); owner != "" {
			return fmt.Errorf("%s has the data of %s, which Grove does not serve: %s", dir, owner, remedy)
		}
	}
	return nil
}

// usualFolders are the places of the data below the folder that a package or a container image gives to its server.
var usualFolders = []string{".", "data", "default", "default.etcd"}

// recognize returns the server whose files are in dir, and how to move them. It returns "" if there are none.
func recognize(dir string) (owner, remedy string) {
	const restore = "run 'grove snapshot restore %s --data NEW', and set data.dir to NEW"
	switch {
	case isEtcd(dir):
		return "etcd", "set data.dir to another folder, and copy the keys from the running etcd with 'grove etcd copy'"
	case isKeeper(dir):
		return "ClickHouse Keeper", "start Keeper, " + fmt.Sprintf(restore, "--keeper HOST:PORT")
	case !isZooKeeper(dir):
		return "", ""
	case !hasFile(dir, zooKeeperSnapshot, ".", zooKeeperFolder):
		return "ZooKeeper", fmt.Sprintf(restore, "--zookeeper DATADIR --zookeeper-logs "+dir)
	}
	return "ZooKeeper", fmt.Sprintf(restore, "--zookeeper "+dir)
}

const zooKeeperFolder = "version-2"

var (
	etcdFile          = regexp.MustCompile(`^[0-9a-f]{16}-[0-9a-f]{16}\.(wal|snap)$`) // the first number of Grove's has 20 digits
	keeperFile        = regexp.MustCompile(`^(changelog_[0-9]+_[0-9]+|snapshot_[0-9]+(_\w+)?)\.bin(\.zstd)?$`)
	zooKeeperSnapshot = regexp.MustCompile(`^snapshot\.[0-9a-f]+(\.gz|\.snappy)?$`)
	zooKeeperLog      = regexp.MustCompile(`^log\.[0-9a-f]+$`)
)

// isEtcd reports whether dir is etcd's data-dir, its wal-dir, or one of member, member/snap and member/wal.
func isEtcd(dir string) bool {
	return hasAny(dir, "member/snap", "member/wal", "snap/db") || hasFile(dir, etcdFile, ".", "wal", "snap") ||
		nameOf(dir) == "snap" && hasAny(dir, "db")
}

// isKeeper reports whether dir is Keeper's folder for logs or snapshots, or a folder above them.
func isKeeper(dir string) bool {
	return hasAny(dir, "coordination/log", "coordination/logs", "coordination/snapshots") ||
		hasFile(dir, keeperFile, ".", "log", "logs", "snapshots")
}

// isZooKeeper reports whether dir is ZooKeeper's dataDir, its dataLogDir, or the folder version-2 in one of them.
func isZooKeeper(dir string) bool {
	if hasAny(dir, zooKeeperFolder, "currentEpoch") || hasFile(dir, zooKeeperSnapshot, ".") {
		return true
	}
	logs := files(dir, zooKeeperLog) // a rotated text log can have such a name too
	return len(logs) > 0 && nameOf(dir) == zooKeeperFolder || slices.ContainsFunc(logs, hasZooKeeperHeader)
}

func hasZooKeeperHeader(name string) bool {
	file, err := os.Open(name)
	if err != nil {
		return false
	}
	defer file.Close()
	header, _ := io.ReadAll(io.LimitReader(file, 4))
	return string(header) == "ZKLG"
}

// hasAny reports whether one of the paths exists below dir.
func hasAny(dir string, paths ...string) bool {
	return slices.ContainsFunc(paths, func(path string) bool {
		_, err := os.Stat(filepath.Join(dir, path))
		return err == nil
	})
}

// hasFile reports whether one of the folders below dir has a file with a matching name.
func hasFile(dir string, name *regexp.Regexp, folders ...string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return len(files(filepath.Join(dir, folder), name)) > 0 })
}

// files returns the paths of the regular files in dir whose names match.
func files(dir string, name *regexp.Regexp) (paths []string) {
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if entry.Type().IsRegular() && name.MatchString(entry.Name()) {
			paths = append(paths, filepath.Join(dir, entry.Name()))
		}
	}
	return paths
}

// nameOf returns the name of a folder in its parent, also if dir is "." or a link.
func nameOf(dir string) string {
	absolute, _ := filepath.Abs(dir)
	resolved, _ := filepath.EvalSymlinks(absolute)
	return filepath.Base(resolved)
}
