package plugin

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/grove-coordination/grove/sdk/plugin/internal/children"
)

// folder is a private folder for a plugin's socket and temporary files. It is marked as in use for as long as this
// process lives, so that a later one can tell what a host that was killed has left.
type folder struct {
	path string
	mark io.Closer // a locked file
}

const (
	folderPrefix = "grove-plugin-"
	markName     = "host"
	groupName    = "host-children" // see noteGroup
)

// newFolder makes a folder, and removes those that hosts of this user have left when they were killed. If the system has no
// folder for temporary files, as in a container without /tmp, the new folder is in spare; "" for none.
func newFolder(spare string, log *slog.Logger) (*folder, error) {
	base := folderBase()
	sweep(base, log)
	path, err := os.MkdirTemp(base, folderPrefix)
	if err != nil && spare != "" {
		base = shorter(spare)
		sweep(base, log)
		var again error
		if path, again = os.MkdirTemp(base, folderPrefix); again == nil {
			err = nil
		}
	}
	if err != nil {
		return nil, fmt.Errorf("no folder for the socket: %w; set TMPDIR to another one", err)
	}
	mark, err := markFolder(path)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(path))
	}
	return &folder{path: path, mark: mark}, nil
}

// maxBase returns the length of the longest path below which that of a plugin's socket fits.
func maxBase() int {
	const below = len("/" + folderPrefix + "4294967295/plugin-dir4294967295/plugin4294967295") // go-plugin adds the last two names
	if runtime.GOOS == "linux" {
		return 107 - below
	}
	return 103 - below
}

// folderBase returns the parent of the folders. A sandbox hides other plugins' folders, so its plugin can create
// nothing in their parent. So Linux uses /var/tmp instead of /tmp, in which more programs create files.
func folderBase() string {
	base := os.TempDir()
	if len(base) > maxBase() {
		base = "/tmp"
	}
	if filepath.Clean(base) != "/tmp" || runtime.GOOS != "linux" {
		return base
	}
	probe, err := os.MkdirTemp("/var/tmp", folderPrefix)
	if err != nil {
		return base
	}
	_ = os.Remove(probe) // an empty folder is in nobody's way
	return "/var/tmp"
}

// shorter is a folder by its absolute path, or by the path from the working folder if that is shorter: the path of a socket
// has to be short. The process that the host starts has the same working folder.
func shorter(folder string) string {
	absolute, err := filepath.Abs(folder)
	if err != nil {
		return folder
	}
	here, err := os.Getwd()
	if err != nil {
		return absolute
	}
	if relative, err := filepath.Rel(here, absolute); err == nil && len(relative) < len(absolute) {
		return relative
	}
	return absolute
}

// noteGroup lets sweep find the plugin's children if this host is killed.
func (f *folder) noteGroup(group *children.Group) {
	// The plugin runs already, and may have put a link to a file of the host there.
	file, err := os.OpenFile(filepath.Join(f.path, groupName), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil { // a full disk must not stop the plugin
		return
	}
	defer file.Close()
	_, _ = file.WriteString(group.Mark())
}

func (f *folder) remove() error {
	return errors.Join(os.RemoveAll(f.path), f.mark.Close())
}

// sweep removes what is left of hosts that are no more. What cannot be removed is in nobody's way.
func sweep(base string, log *slog.Logger) {
	entries, err := os.ReadDir(base)
	if err != nil {
		return
	}
	for _, entry := range entries {
		path := filepath.Join(base, entry.Name())
		if !entry.IsDir() || !strings.HasPrefix(entry.Name(), folderPrefix) || !abandoned(path) {
			continue
		}
		children.EndMarked(notedGroup(path))
		if err := os.RemoveAll(path); err != nil {
			log.Debug("cannot remove the temporary folder of an earlier server", "folder", path, "error", err)
			continue
		}
		log.Info("removed the temporary folder of a server that was killed", "folder", path)
	}
}
