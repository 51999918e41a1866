package doctor

import (
	"cmp"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/data/foreign"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/core/replica/disk"
)

// CheckFolder checks the data folder of a stopped server. The environment or the configuration file, which may be "", names
// its keys.
func CheckFolder(found *Findings, dir, configFile string) {
	if _, err := os.Stat(dir); err != nil {
		found.fail("data", "check the path", "%w", err)
		return
	}
	if err := foreign.Check(dir); err != nil {
		found.fail("data", "grove manual migration", "%w", err)
		return
	}
	report, err := offline.Source{Name: dir, Keys: folderKeys(found, configFile)}.Inspect()
	if errors.Is(err, offline.ErrHeld) { // the server's temporary files are in use and are not leftovers
		found.fail("data", "run 'grove doctor' without --data", "a running server uses %s", dir)
		return
	}
	if offline.IsKeyError(err) {
		found.fail("data", "grove manual encryption", "%w", err)
	} else if err := cmp.Or(err, report.Whole()); err != nil {
		found.fail("data", "grove manual troubleshooting", "%w", err)
	} else {
		found.ok("data", "%s is not damaged: %s", dir, report.Summary())
	}
	if report.Retired {
		found.warn("data", "keep it until you are sure that the rescue was right, see 'grove manual rescue'",
			"%s is retired: a rescue has replaced its cluster, and it may have the only copy of later writes", dir)
	}
	least := uint64(config.Default().MinFree)
	space := disk.NewSpace(dir, least, slog.New(slog.DiscardHandler))
	switch err := space.Measure(); {
	case err != nil:
		found.fail("disk", "check the path", "%w", err)
	case space.Free() < least:
		found.fail("disk", "free up disk space", "only %d MiB are free, and by default a server needs %d MiB", space.Free()>>20, least>>20)
	case space.Free() < 2*least:
		found.warn("disk", "free up disk space", "only %d MiB are free, and by default a server needs %d MiB", space.Free()>>20, least>>20)
	default:
		found.ok("disk", "%d MiB are free", space.Free()>>20)
	}
	checkFiles(found, dir)
}

// checkFiles finds what a crash has left behind, and files that other users can read.
func checkFiles(found *Findings, dir string) {
	if info, err := os.Stat(dir); err == nil && info.Mode().Perm()&0o077 != 0 {
		found.warn("access", "chmod 700 "+dir, "other users of this machine have access to %s", dir)
	}
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			found.warn("access", "run this as the user of the server", "%w", err)
			return nil
		}
		if offline.IsLostAndFound(entry) {
			return fs.SkipDir
		}
		name := entry.Name()
		if strings.HasSuffix(name, ".tmp") || strings.HasPrefix(name, "node.id.") || strings.HasPrefix(name, "cluster.id.") ||
			strings.HasPrefix(name, "last-backup.") || strings.HasPrefix(name, "member-hosts.") || strings.HasPrefix(name, "audit.key.") ||
			strings.HasPrefix(name, "denial-counts.") || strings.HasPrefix(name, "continuous-backups.") {
			found.warn("leftovers", "rm -r "+path, "a crash has left %s behind", path)
		}
		return nil
	})
	found.okIfNone("access", "only this user can read the data")
	found.okIfNone("leftovers", "no temporary files are left")
}
