package clusterdir

import (
	"bytes"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

// NeedRestart returns the settings and files whose pending changes a running member does not take over with a reload.
func (f *Folder) NeedRestart() (names []string) {
	for _, m := range f.members {
		names = append(names, f.needRestart(m.ID)...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (f *Folder) needRestart(id string) []string {
	file := f.files.path(ConfigPath(id))
	oldText, _ := os.ReadFile(file) // Configure has read the file of each member that changes
	newText, _ := f.files.read(ConfigPath(id))
	old, oldErr := config.ParseFile(file, oldText, nil)
	next, _ := config.ParseFile(file, newText, nil) // putConfig has checked a new text
	_, names, err := old.Reloaded(&next)
	if (oldErr != nil || err != nil) && !bytes.Equal(oldText, newText) {
		return []string{configFile}
	}
	for _, p := range f.files.pending {
		if path.Dir(p.name) != path.Dir(ConfigPath(id)) || p.name == ConfigPath(id) {
			continue
		}
		absolute, _ := filepath.Abs(f.files.path(p.name)) // as ParseFile has done
		content, err := os.ReadFile(absolute)
		if err == nil && !bytes.Equal(content, p.data) && !next.ReloadsFile(absolute) {
			names = append(names, path.Base(p.name))
		}
	}
	return names
}
