package offline

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// clusterEntries are the entries of a data directory that a successor must not inherit.
var clusterEntries = []string{"wal", "snapshots", "changes", "revisions", "unread", "nats", "cluster.id"}

// backupRecords are the files by which the successor notices that the backups of the old cluster have not resumed.
var backupRecords = []string{"last-backup", "continuous-backups"}

// settingExtensions mark the files that stay even if no setting names them, such as the key of a CA.
var settingExtensions = []string{".pem", ".crt", ".key", ".yaml", ".yml", ".env"}

// entriesToLeave returns the entries of the data directory that hold certificates, keys, settings and records of backups.
func (r Rescue) entriesToLeave() (leave []string, err error) {
	dir, err := os.Stat(r.Dir)
	if err != nil {
		return nil, err
	}
	for _, file := range r.Leave {
		if info, err := os.Stat(file); err != nil || info.IsDir() {
			continue
		}
		path, err := filepath.Abs(file)
		if err != nil {
			return nil, err
		}
		for _, step := range appendSteps(nil, path) {
			if parent, err := os.Stat(filepath.Dir(step)); err != nil || !os.SameFile(parent, dir) {
				continue
			}
			if slices.Contains(clusterEntries, filepath.Base(step)) {
				return nil, fmt.Errorf("the server needs %s, but a rescue replaces %s: move the file, and change its setting", file, step)
			}
			leave = append(leave, filepath.Base(step))
		}
	}
	entries, err := os.ReadDir(r.Dir)
	for _, entry := range entries {
		if slices.Contains(settingExtensions, filepath.Ext(entry.Name())) || slices.Contains(backupRecords, entry.Name()) {
			leave = append(leave, entry.Name())
		}
	}
	return leave, err
}

// appendSteps appends an absolute path, and the directories and symbolic links through which the system resolves it.
func appendSteps(steps []string, path string) []string {
	for ; !slices.Contains(steps, path); path = filepath.Dir(path) {
		steps = append(steps, path)
		target, err := os.Readlink(path)
		if err != nil {
			continue
		}
		if parent, err := filepath.EvalSymlinks(filepath.Dir(path)); err == nil && !filepath.IsAbs(target) {
			target = filepath.Join(parent, target)
		}
		steps = appendSteps(steps, filepath.Clean(target))
	}
	return steps
}
