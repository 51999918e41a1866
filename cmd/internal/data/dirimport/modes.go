package dirimport

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/data/filesync"
)

// fewFiles is the number of files that get a warning each, even if most files are executable.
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

// DeclareModes notes the files that only some users of a host may read, and the links to them. A dry run hides
// their content.
func (s *Source) DeclareModes(onHosts *filesync.Modes) {
	isPrivate := func(relative string) bool {
		mode := onHosts.Of(relative)
		return mode != 0 && mode&0o004 == 0
	}
	for _, f := range s.files {
		target, err := filepath.Rel(s.resolved, f.resolved)
		f.secret = isPrivate(f.relative) || err == nil && isPrivate(filepath.ToSlash(target))
	}
}

// CheckModes looks at the files whose mode on the hosts the user has not named, because a node has no mode. It returns an
// error for private files, and warnings for executable files. If most files are executable, the cause is a file system,
// and they share one warning.
func (s *Source) CheckModes(onHosts *filesync.Modes) (warnings []string, err error) {
	unnamed := func(is func(*entry) bool) []*entry {
		return slices.DeleteFunc(slices.Clone(s.files), func(f *entry) bool { return !is(f) || onHosts.Of(f.relative) != 0 })
	}
	quote := strings.NewReplacer(`'`, `'\''`, `\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`)
	rule := func(f *entry) string { return fmt.Sprintf("'/%s=%04o'", quote.Replace(f.relative), f.hostMode()) }
	if files := unnamed((*entry).isExecutable); len(files) > fewFiles && 2*len(files) > len(s.files) {
		warnings = append(warnings, fmt.Sprintf("%d of %d files are executable, such as %s, but nodes have no mode; "+
			"hosts can set it with 'grove watch' and --mode 'PATTERN=%04o'", len(files), len(s.files), files[0].file, files[0].hostMode()))
	} else {
		for _, f := range files {
			warnings = append(warnings, fmt.Sprintf("%s is executable, but its node has no mode; hosts can set it with 'grove watch' and --mode %s", f.file, rule(f)))
		}
	}
	files := unnamed((*entry).isPrivate)
	if len(files) == 0 {
		return warnings, nil
	}
	subject, private, public := files[0].file+" is private", rule(files[0]), "'/"+quote.Replace(files[0].relative)+"=0644'"
	if len(files) > 1 {
		subject = fmt.Sprintf("%d of %d files are private, such as %s", len(files), len(s.files), files[0].file)
		private, public = fmt.Sprintf("'PATTERN=%04o'", files[0].hostMode()), "0644"
	}
	return warnings, fmt.Errorf("%s, but nodes have no mode, so every user of a host could read that data; start 'grove watch' with "+
		"--mode %[2]s, and confirm that with --host-mode %[2]s; if the cause is only your umask, give --host-mode %s", subject, private, public)
}
