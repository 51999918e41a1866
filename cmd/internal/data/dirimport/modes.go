package dirimport

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// fewFiles is the number of files that get a warning each, even if most files have the same kind of mode.
const fewFiles = 5

func (e *entry) isPrivate() bool { return !e.isDir() && e.mode&0o004 == 0 }

func (e *entry) isExecutable() bool { return e.mode&0o111 != 0 }

// hostMode leaves out the write permissions that a umask of 002 or 'git archive' adds.
func (e *entry) hostMode() fs.FileMode { return e.mode &^ 0o022 }

// reachable returns the permissions that the directories between the source and a resolved path leave to its files. The
// mode of the source itself does not count, because mktemp -d and home directories are private.
func (s *Source) reachable(dir string) (fs.FileMode, error) {
	if len(dir) <= len(s.resolved) {
		return fs.ModePerm, nil
	}
	if mask, ok := s.masks[dir]; ok {
		return mask, nil
	}
	info, err := os.Stat(dir)
	if err != nil {
		return 0, err
	}
	mask, err := s.reachable(filepath.Dir(dir))
	for _, class := range []fs.FileMode{0o070, 0o007} {
		if info.Mode()&class&0o111 == 0 {
			mask &^= class
		}
	}
	s.masks[dir] = mask
	return mask, err
}

// ModeWarnings returns a warning for each executable or private file, because a node has no mode. If most files are
// executable or most are private, the cause is a file system or a umask, and those files share one warning.
func (s *Source) ModeWarnings() (warnings []string) {
	named := make(map[*entry]string)
	for _, kind := range []struct {
		name string
		is   func(*entry) bool
	}{{"private", (*entry).isPrivate}, {"executable", (*entry).isExecutable}} {
		var files []*entry
		for _, f := range s.files {
			if kind.is(f) {
				files = append(files, f)
			}
		}
		if len(files) > fewFiles && 2*len(files) > len(s.files) {
			warnings = append(warnings, fmt.Sprintf("%d of %d files are %s, such as %s, but nodes have no mode; "+
				"hosts can set it with 'grove watch' and --mode 'PATTERN=%04o'", len(files), len(s.files), kind.name, files[0].file, files[0].hostMode()))
			continue
		}
		for _, f := range files {
			named[f] = strings.TrimPrefix(named[f]+" and "+kind.name, " and ")
		}
	}
	quote := strings.NewReplacer(`'`, `'\''`, `\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`)
	for _, f := range s.files {
		if kind := named[f]; kind != "" {
			warnings = append(warnings, fmt.Sprintf("%s is %s, but its node has no mode; hosts can set it with 'grove watch' and --mode '/%s=%04o'",
				f.file, kind, quote.Replace(f.relative), f.hostMode()))
		}
	}
	return warnings
}
