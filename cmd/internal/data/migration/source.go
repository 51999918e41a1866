package migration

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/grove-coordination/grove/adapters/zookeeper/zkdata"
)

// Source is where a stopped ZooKeeper server has its files.
type Source struct {
	Data string // dataDir, or the folder version-2 in it
	Logs string // likewise dataLogDir; "" for the same. Naming the same folder confirms that no logs are elsewhere
}

// listing lists the files of a Source, and decides whether logs are missing.
type listing struct {
	folder, logFolder string
	snapshots         []zkdata.File // the newest first
	logs              []zkdata.File // the oldest first
	confirmed         bool          // the operator has named the folder of the snapshots as that of the logs
}

func list(from Source) (l listing, err error) {
	if l.folder, err = zkdata.Folder(from.Data); err != nil {
		return l, err
	}
	l.logFolder = l.folder
	if from.Logs != "" {
		if l.logFolder, err = zkdata.Folder(from.Logs); err != nil {
			return l, err
		}
		l.confirmed = sameFile(l.folder, l.logFolder)
	}
	if l.snapshots, err = zkdata.Snapshots(l.folder); err != nil {
		return l, err
	}
	l.logs, err = zkdata.Logs(l.logFolder)
	return l, err
}

func sameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}

// beginsAtStart reports whether the first log begins with the first transaction of a single server or of an ensemble.
func (l *listing) beginsAtStart() bool {
	return len(l.logs) > 0 && (l.logs[0].Zxid == 1 || l.logs[0].Zxid == 1<<32|1)
}

// noSnapshot explains why a folder without a snapshot cannot be restored.
func (l *listing) noSnapshot() error {
	if len(l.logs) == 0 {
		return fmt.Errorf("%s contains no snapshot of ZooKeeper", l.folder)
	}
	return fmt.Errorf("%s contains no snapshot of ZooKeeper, and the log does not begin with the first transaction, but with %#x: "+
		"--zookeeper must name the dataDir", l.folder, l.logs[0].Zxid)
}

// checkLogs looks for signs that the server wrote logs that were not read. It returns a warning if that is merely possible,
// or if the operator has confirmed that there are no others.
func (l *listing) checkLogs(f *files) (warning string, err error) {
	sign, err := l.signOfMissingLogs(f)
	switch {
	case err != nil:
		return "", err
	case sign != "" && !l.confirmed:
		return "", fmt.Errorf("%s: name ZooKeeper's dataLogDir with --zookeeper-logs, or confirm with --zookeeper-logs %s that no logs are elsewhere",
			sign, l.folder)
	case sign == "" && len(l.logs) == 0:
		sign = l.logFolder + " has no log"
	case sign == "":
		return "", nil
	}
	return sign + "; later writes are missing if ZooKeeper has a dataLogDir, which --zookeeper-logs must name", nil
}

// signOfMissingLogs describes what shows that logs are missing, or returns "".
func (l *listing) signOfMissingLogs(f *files) (string, error) {
	if len(l.logs) == 0 && (l.logFolder != l.folder && !l.confirmed || l.usedByServer()) {
		return l.logFolder + " has no log, and a snapshot lacks the last writes", nil
	}
	reached := f.state.Zxid()
	if len(l.logs) > 0 && f.count == 0 {
		var err error
		if reached, err = zkdata.LastZxid(l.logs); err != nil {
			return "", err
		}
	}
	needed := f.newest
	for _, snapshot := range l.snapshots {
		if uint32(snapshot.Zxid) == 0 {
			continue // no transaction has the first zxid of an epoch
		}
		needed = max(needed, snapshot.Zxid)
		if last := f.epochEnds[snapshot.Zxid>>32]; f.from < snapshot.Zxid && last < snapshot.Zxid && snapshot.Zxid <= reached {
			return fmt.Sprintf("the logs in %s lack transaction %#x, which %s has", l.logFolder, snapshot.Zxid, snapshot.Path), nil
		}
	}
	if reached < needed {
		return fmt.Sprintf("the files in %s end with transaction %#x, and the server had %#x", l.logFolder, reached, needed), nil
	}
	if f.gap != nil {
		return fmt.Sprintf("the logs in %s lack transactions: %v", l.logFolder, f.gap), nil
	}
	others, err := zkdata.Logs(l.folder)
	if i := slices.IndexFunc(others, func(log zkdata.File) bool { return log.Zxid > reached }); i >= 0 && !sameFile(l.folder, l.logFolder) {
		return fmt.Sprintf("%s is newer than the logs in %s", others[i].Path, l.logFolder), nil
	}
	return "", err
}

// usedByServer reports whether a server has run in the folder, and so has written logs. A snapshot that was exported or
// copied lies alone.
func (l *listing) usedByServer() bool {
	return len(l.snapshots) > 1 || l.snapshots[0].Zxid == 0 || slices.ContainsFunc([]string{"currentEpoch", "../myid"}, func(name string) bool {
		_, err := os.Stat(filepath.Join(l.folder, name))
		return err == nil
	})
}
